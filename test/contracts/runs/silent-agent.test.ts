/** A caller of runs can always stop waiting, even if its own agent is frozen. */

import { describe, expect, onTestFinished, test } from "vitest";
import { connectWithDialer } from "../../../src/client/connect.ts";
import { dial } from "../../../src/client/dial.ts";
import { start } from "./run-cluster.ts";

const hourMs = 3_600_000;

/** Returns a client of a new agent. After `silenceAfter(count)`, only that many more requests reach the agent. */
async function connect(timeoutMs: number) {
  const { agents } = await start("true", [{}]);
  const silence = Promise.withResolvers<"silent">();
  let requestsLeft = Infinity;
  const dialAgent = async (address: string) => {
    const socket = await dial(address, timeoutMs);
    const send = socket.write.bind(socket);
    const write = (bytes: Uint8Array) => (requestsLeft-- > 0 ? send(bytes) : silence.resolve("silent"));
    return Object.assign(socket, { write });
  };
  const client = await connectWithDialer(dialAgent, { address: agents[0]!.rpcAddress, timeoutMs });
  onTestFinished(() => client.close());
  const silenceAfter = (count: number) => {
    requestsLeft = count;
    return silence.promise;
  };
  return { client, silenceAfter };
}

describe.skipIf(process.platform !== "linux")("a silent agent", () => {
  test("the client's time limit ends a list that follows another", async () => {
    const { client, silenceAfter } = await connect(2_000);
    await client.listRuns();
    void silenceAfter(0);
    await expect(client.listRuns()).rejects.toMatchObject({ code: "TIMEOUT" });
  });

  test("closing the client ends the calls that are still connecting", async () => {
    const { client, silenceAfter } = await connect(hourMs);
    await client.listRuns();
    void silenceAfter(0);
    // The first list gets the shared connection, and the second opens its own.
    const calls = Promise.allSettled([client.listRuns(), client.listRuns(), client.run("job", "")]);
    client.close();
    expect(await calls).toMatchObject(Array(3).fill({ reason: { code: "CONNECTION_CLOSED" } }));
  });

  test.each(["signal", "close"])("%s ends a run, whichever of its requests gets no answer", async (way) => {
    const outcomes: string[] = [];
    for (let answered = 0; ; answered++) {
      const { client, silenceAfter } = await connect(hourMs);
      const silence = silenceAfter(answered);
      const caller = new AbortController();
      const running = client.run("job", "", { signal: caller.signal }).then(
        ({ results }) => results[0]!.status,
        (error) => (error === caller.signal.reason || error.code === "CONNECTION_CLOSED" ? "rejected" : `${error}`),
      );
      if ((await Promise.race([silence, running])) !== "silent") break;
      if (way === "signal") caller.abort();
      else client.close();
      outcomes.push(await running);
    }
    expect([...new Set(outcomes)]).toEqual(["rejected", "skipped", "unknown", "ok"]);
  });
});
