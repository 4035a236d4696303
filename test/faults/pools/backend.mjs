// A web server. Arguments: its name, the seconds of a download, its folder and its port. SIGUSR2 makes its next check
// fail. SIGHUP restarts it with the file "version": the version "bad" fails its checks from seven seconds after its start.

import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";

const [name, seconds, folder, port] = process.argv.slice(2);
let failsOnce = false;
let failsFromMs = Infinity;
if (port === "8000") writeFileSync(`${folder}/pid`, String(process.pid));
process.on("SIGUSR2", () => {
  failsOnce = true;
});

const server = createServer((request, response) => {
  if (request.url === "/health") {
    response.writeHead(failsOnce || Date.now() >= failsFromMs ? 500 : 200).end();
    failsOnce = false;
    return;
  }
  response.writeHead(200, { "X-Backend": name, "X-Port": port, "X-Accel-Buffering": "no" });
  if (request.url === "/") return response.end("complete");
  // A long request outlasts the minimum of a drain.
  let left = Number(seconds) + (request.url === "/long" ? 20 : 0);
  const timer = setInterval(() => (--left > 0 ? response.write(".") : response.end("complete")), 1_000);
  response.on("close", () => clearInterval(timer)).write(".");
}).listen(port, () => console.log("listening"));

process.on("SIGHUP", () => {
  server.close().closeAllConnections();
  failsFromMs = readFileSync(`${folder}/version`, "utf8").startsWith("bad") ? Date.now() + 8_000 : Infinity;
  setTimeout(() => server.listen(port), 1_000);
});
