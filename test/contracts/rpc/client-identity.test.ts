/** The user of an RPC client, with real sockets of this process. Other users are in test/interop/plugins/plugin-access.test.ts. */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { whyNotOwner } from "../../../src/agent/rpc/client-identity.ts";
import { createRpcServer } from "../../../src/agent/rpc/rpc-server.ts";
import type { AgentPlugins, PluginCaller } from "../../../src/agent/rpc/served-agent.ts";
import { connectSerf } from "../../../src/client/connect.ts";
import { silentLogger, silentMetrics } from "../../../src/host/loggers.ts";
import { findRow } from "../../../src/host/network/socket-user.ts";
import { AgentStandIn } from "../../support/fakes/agent-stand-in.ts";

/** The server's end reads nothing, as while a request is being answered. */
async function connection() {
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect({ host: "127.0.0.1", port: (server.address() as AddressInfo).port, allowHalfOpen: true });
  const [[accepted]] = (await Promise.all([once(server, "connection"), once(client, "connect")])) as [
    [Socket],
    unknown,
  ];
  accepted.on("error", () => undefined);
  // Node remembers the addresses, as after the server's log line.
  expect([accepted.remoteAddress, accepted.localAddress]).toEqual(["127.0.0.1", "127.0.0.1"]);
  onTestFinished(() => void [client.destroy(), accepted.destroy(), server.close()]);
  return { client, accepted };
}

describe.skipIf(process.platform !== "linux")("RPC client identity", () => {
  test("an RPC client of the agent's user counts as the owner, even after it half-closes the connection", async () => {
    const { client, accepted } = await connection();
    expect(await whyNotOwner(accepted)).toBeUndefined();
    await once(client.end(), "finish");
    expect(await whyNotOwner(accepted)).toBeUndefined();
  });

  test.each([33, 1_000])("only root and user %i count as the owner of an agent that runs as that user", async (own) => {
    const { accepted } = await connection();
    const geteuid = vi.spyOn(process as Required<typeof process>, "geteuid").mockReturnValue(own);
    onTestFinished(() => geteuid.mockRestore());
    for (const user of [0, 1, 33, 999, 1_000, 1_001, 65_534])
      expect(await whyNotOwner(accepted, async () => user)).toBe(
        [0, own].includes(user) ? undefined : `it runs as user ${user}`,
      );
  });

  test("a disconnected RPC client is not mistaken for root, although the kernel then lists user 0", async () => {
    const { client, accepted } = await connection();
    await once(client.destroy(), "close");
    expect(await whyNotOwner(accepted)).toBe("its user is unknown");
  });

  test("a reset RPC connection does not get the rights of a later connection from the same port", async () => {
    const { client, accepted } = await connection();
    await once(client.resetAndDestroy(), "close");
    expect(await whyNotOwner(accepted, async () => 0)).toBe("it has disconnected");
  });

  test("an RPC client is not the owner if the kernel's socket tables cannot be read", async () => {
    const { accepted } = await connection();
    const failing = () => Promise.reject(new Error("too many open files"));
    expect(await whyNotOwner(accepted, failing)).toBe("its user is unknown: too many open files");
  });
});

test("only a local RPC client counts as the owner if the system cannot identify its user", async () => {
  const { accepted } = await connection();
  expect(await whyNotOwner(accepted, async () => "unsupported")).toBeUndefined();
  const remote = Object.create(accepted, { remoteAddress: { value: "192.0.2.1" } });
  expect(await whyNotOwner(remote, async () => "unsupported")).toContain("another machine");
});

test("an RPC client's user comes only from the socket table row with both addresses and both ports", () => {
  const heading = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n";
  // The addresses read the same in both byte orders.
  const row = (from: string, to: string, state: string, user: number, inode: number) =>
    `   1: ${from} ${to} ${state} 00000000:00000000 00:00000000 00000000  ${user}        0 ${inode} 1\n`;
  const find = (...rows: string[]) =>
    findRow(heading + rows.join(""), { address: "127.0.0.127", port: 0xa000 }, { address: "127.1.1.127", port: 1 });
  const [client, server] = ["7F00007F:A000", "7F01017F:0001"];
  expect(find(row(server, client, "01", 0, 7), row(client, server, "01", 1000, 8))).toEqual({ user: 1000, inode: "8" });
  expect(find(row(server, client, "01", 0, 7))).toBe("not-listed");
  expect(find(row(client, "7F01017F:0002", "01", 0, 7), row("7F02027F:A000", server, "01", 0, 8))).toBe("not-listed");
  expect(find(row(client, server, "05", 0, 0), row(client, server, "02", 0, 9))).toBe("not-listed");
  expect(find()).toBe("unsupported");
});

test.each([
  ["", "it is on another machine, or in another container"],
  ["secret", undefined],
])("an RPC client on another machine is the owner only by the agent's key (rpc_auth '%s')", async (authKey, reason) => {
  const disguise = (message: unknown) =>
    Object.defineProperty((message as { socket: Socket }).socket, "remoteAddress", { value: "192.0.2.1" });
  subscribe("net.server.socket", disguise);
  onTestFinished(() => void unsubscribe("net.server.socket", disguise));
  const reasons: unknown[] = [];
  const perform = async (_action: string, _input: unknown, caller: PluginCaller) =>
    reasons.push(await caller.whyNotOwner());
  const agent = Object.assign(new AgentStandIn(), { plugins: { perform } as unknown as AgentPlugins });
  const server = await createRpcServer({
    listen: "127.0.0.1:0",
    authKey,
    agent,
    logger: silentLogger,
    metrics: silentMetrics,
  });
  onTestFinished(() => server.close());
  await expect(connectSerf({ address: server.address, authKey: "wrong" })).rejects.toThrow(
    "Invalid authentication token",
  );
  const client = await connectSerf({ address: server.address, authKey });
  onTestFinished(() => client.close());
  await client.plugin("list", {});
  expect(reasons).toEqual([reason]);
});
