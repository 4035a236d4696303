// The application of deploy.sh. It listens 2 seconds after its start, and exits at once on SIGTERM. With the BEHAVIOUR
// "errs" it answers 500, and with "exits" it exits instead of listening.

import { createServer } from "node:http";

const behaviour = process.env.BEHAVIOUR;
const server = createServer({ keepAliveTimeout: 120_000 }, (request, response) => {
  response.statusCode = behaviour === "errs" ? 500 : 200;
  request.resume().on("end", () => setTimeout(() => response.end("shop"), request.url === "/long" ? 15_000 : 10));
});
process.on("SIGTERM", () => process.exit(0));
setTimeout(() => (behaviour === "exits" ? process.exit(1) : server.listen(8000)), 2_000);
