// `shop.mjs` as a program under its agent. With WORKERS=2, each worker of node:cluster has a port of its own.

import cluster from "node:cluster";

const { CLUSTER_KEY, LIBRARY, SHOP_URL, WORKERS } = process.env;

if (WORKERS > 1 && cluster.isPrimary) for (let count = 0; count < WORKERS; count++) cluster.fork();
else {
  const port = Number(process.argv[3]) + (cluster.worker?.id ?? 1) - 1;
  process.argv[3] = String(port);
  await import("./shop.mjs");
  const { createSerf } = await import(LIBRARY);
  const node = await createSerf({ agent: true, memberlist: { keys: [Buffer.from(CLUSTER_KEY, "base64")] } });
  const check = { http: "/health", interval: "1s", timeout: "3s", fall: 2 };
  await node.provide({ name: "shop", port, check, ...(SHOP_URL && { url: SHOP_URL }) });
}
