/** A client goes on when its agent, of either kind, is killed and started again. */

import { describe, expect, test } from "vitest";
import { connectSerf } from "../../../src/client/connect.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

for (const kind of ["debian", "ours"] as const) {
  describe.skipIf(requirePeer("serf") === undefined).concurrent(`a client that reconnects to ${kind}`, () => {
    const sandbox = useSandbox();

    test("a reconnecting client reports the gap after an agent restart, and then resumes events and queries", async () => {
      const first = await sandbox.startAgent({ kind, name: "one" });
      const client = await connectSerf({ address: first.rpcAddress, reconnect: { callWaitMs: 30_000 } });
      sandbox.onClose(async () => client.close());
      const events = client.events({ filter: "user,query" });
      await client.userEvent("before", "1");
      expect((await events.next()).value).toMatchObject({ kind: "user", name: "before", payload: Buffer.from("1") });

      await first.kill();
      const { place } = first;
      const [sent] = await Promise.all([
        client.userEvent("after", "2").then(
          () => "sent",
          (error: { code: string }) => error.code,
        ),
        sandbox.startAgent({ kind, name: "one", place }),
      ]);
      // The call may have found the broken connection.
      expect(["sent", "CONNECTION_CLOSED"]).toContain(sent);
      expect((await events.next()).value).toEqual({ kind: "missed", count: 1, reconnected: true });
      if (sent !== "sent") await client.userEvent("after", "2");
      expect((await events.next()).value).toMatchObject({ kind: "user", name: "after" });

      const answers: string[] = [];
      const answered = (async () => {
        for await (const answer of client.ask("load", "?"))
          if (answer.kind === "response") answers.push(answer.payload.toString());
      })();
      const { value: query } = await events.next();
      if (query?.kind !== "query") throw new Error(`expected a query, got ${JSON.stringify(query)}`);
      expect(await query.respond("0.5")).toEqual({ error: undefined });
      expect((await query.respond("again")).error).toMatchObject({ code: "AGENT_ERROR" });
      await answered;
      expect(answers).toEqual(["0.5"]);
    });
  });
}
