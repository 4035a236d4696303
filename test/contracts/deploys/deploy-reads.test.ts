/** How much a deploy reads from its agent. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { connectSerf } from "../../../src/client/index.ts";
import { start, statuses } from "../runs/run-cluster.ts";

test.skipIf(process.platform === "win32")("a deploy does not read unchanged instances at each look", async () => {
  const shop = { services: ["shop:80"] };
  const { agents } = await start("true", [shop, shop, { services: ['{"name":"blog","id":"bystander","port":80}'] }]);
  let received = "";
  const relay = createServer((socket) => {
    const toAgent = connect(Number(agents[0]!.rpcAddress.split(":")[1]), "127.0.0.1");
    pipeline(socket, toAgent, socket, () => {});
    toAgent.on("data", (bytes) => (received += bytes));
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void relay.close());
  const client = await connectSerf({ address: `127.0.0.1:${(relay.address() as AddressInfo).port}` });
  onTestFinished(() => client.close());
  await expect.poll(async () => (await client.services()).map(({ id }) => id)).toEqual(["bystander", "shop", "shop"]);

  received = "";
  const report = await client.deploy("shop", "2", { handler: "job", drainMs: 500, waitHealthy: false });
  expect(statuses(report)).toBe("ok ok");
  // The choice of the targets, the first look at their health, and the search for latecomers.
  expect(received.match(/bystander/g)).toHaveLength(3);
});
