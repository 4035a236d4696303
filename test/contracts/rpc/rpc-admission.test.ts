/** Clients that the RPC server must keep. Those that it refuses are in rpc.test.ts. */

import { expect, onTestFinished, test, vi } from "vitest";
import { createRpcServer } from "../../../src/agent/rpc/rpc-server.ts";
import { RpcSession } from "../../../src/agent/rpc/rpc-session.ts";
import { connectSerf } from "../../../src/client/connect.ts";
import { silentMetrics } from "../../../src/host/loggers.ts";
import { AgentStandIn } from "../../support/fakes/agent-stand-in.ts";

async function connected() {
  const lines: string[] = [];
  const logger = { enabled: () => true, log: (_: string, line: string) => void lines.push(line) };
  const server = await createRpcServer({
    listen: "127.0.0.1:0",
    authKey: "",
    agent: new AgentStandIn(),
    logger,
    metrics: silentMetrics,
  });
  onTestFinished(() => server.close());
  const client = await connectSerf({ address: server.address });
  onTestFinished(() => client.close());
  return { client, lines, server };
}

test("the time limit for authentication does not close a client that has met it", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const { client } = await connected();
  vi.advanceTimersByTime(60_000);
  vi.useRealTimers();
  await expect(client.members()).resolves.toBeDefined();
});

test("the RPC server keeps a client with large buffers while it only refuses new clients", async () => {
  const costly = vi.spyOn(RpcSession.prototype, "isCostly", "get").mockReturnValue(true);
  onTestFinished(() => costly.mockRestore());
  const { client, lines, server } = await connected();
  server.shedLoad(false, true);
  server.shedLoad(true, false);
  await expect(connectSerf({ address: server.address })).rejects.toThrow("no more clients");
  expect(lines).toContain("agent.ipc: Refusing clients: memory or open files are short");
  await expect(client.members()).resolves.toBeDefined();
});
