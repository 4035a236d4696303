/**
 * `npm run bench -- calls`: encrypted calls beside `node:https` with keep-alive and gRPC with TLS, and the Socket.IO adapter of the
 * examples beside that for Redis. Every server is a process. Both sides take turns, and the median round counts.
 */

import { benchBroadcasts } from "./calls/broadcasts.ts";
import { benchEchoes } from "./calls/echoes.ts";
import { library } from "./calls/setup.ts";

const members = Array.from({ length: 100 }, (_, index) => ({ name: `node-${index}`, status: "alive" }));
const keys = 200_000;
const startMs = performance.now();
for (let key = 0; key < keys; key++) library.ownersOf(`key-${key}`, members);
console.log(`ownersOf with 100 members: ${(((performance.now() - startMs) * 1_000) / keys).toFixed(1)} µs\n`);

console.log("| Per second (99th percentile) | At a time | serf-ts | Reference | Ratio |\n|---|---|---|---|---|");
const suspicions = (await benchEchoes()) + (await benchBroadcasts());
console.log(`\nSuspicions under this load: ${suspicions}`);
process.exit(suspicions === 0 ? 0 : 1);
