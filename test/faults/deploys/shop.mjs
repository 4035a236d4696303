// A web server. Arguments: its member, its port and its version. A bad version has the name of its fault.
// The agent checks /health, and HAProxy /ping. The answer to /1500 takes 1.5 seconds.

import { createServer } from "node:http";

const [member, port, version] = process.argv.slice(2);
if (version === "exits") process.exit(1);

const failsAt = {
  "fails-agent-check": () => true,
  "fails-balancer-check": (path) => path === "/ping",
  "fails-visitors": (path) => path !== "/health" && path !== "/ping",
};

createServer({ keepAliveTimeout: 0 }, (request, response) => {
  const fails = failsAt[version]?.(request.url);
  request.resume().on("end", () => {
    response.writeHead(fails ? 500 : 200, { "X-Member": member, "X-Version": version });
    const delayMs = Number(request.url.slice(1));
    if (!delayMs) return response.end("complete");
    response.write(".");
    setTimeout(() => response.end("complete"), delayMs);
  });
}).listen({ port: Number(port), exclusive: true });
