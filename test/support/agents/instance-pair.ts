import { createServer } from "node:http";
import { createAgent } from "../../../src/agent/create-agent.ts";
import { formatEndpoint } from "../../../src/base/address.ts";
import { connectSerf } from "../../../src/client/index.ts";
import type { Sandbox } from "../sandbox.ts";

/** Starts two agents in this process. `client` belongs to the owner, so its instances must travel to the reader. */
export async function startInstancePair(sandbox: Sandbox, ownerName = "owner") {
  const start = async (nodeName: string, startJoin: string[]) => {
    const agent = await createAgent({ nodeName, startJoin, bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0" });
    sandbox.onClose(() => agent.shutdown());
    return agent;
  };
  const reader = await start("reader", []);
  const owner = await start(ownerName, [formatEndpoint(reader.bound)]);
  const client = await connectSerf({ address: owner.rpcAddress });
  sandbox.onClose(async () => client.close());
  return { reader, owner, client };
}

/** Returns an instance of "shop" whose check fails with a long output, until `answer.status` is changed. */
export async function startBrokenShop(sandbox: Sandbox, interval = "500ms") {
  const answer = { status: 503 };
  const server = createServer((_, response) => response.writeHead(answer.status).end("no database\n".repeat(400)));
  const port = await sandbox.port();
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", 2_000, resolve));
  sandbox.onClose(async () => void server.close().closeAllConnections());
  return { answer, broken: { name: "shop", port, check: { http: "/", interval, timeout: "20s", rise: 1, fall: 1 } } };
}
