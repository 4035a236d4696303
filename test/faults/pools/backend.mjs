// A web server at port 8000. Arguments: its name, and the seconds of a download. SIGUSR2 makes its next check fail.

import { createServer } from "node:http";

const [name, seconds] = process.argv.slice(2);
let failsOnce = false;
process.on("SIGUSR2", () => {
  failsOnce = true;
});

createServer((request, response) => {
  if (request.url === "/health") {
    response.writeHead(failsOnce ? 500 : 200).end();
    failsOnce = false;
    return;
  }
  response.writeHead(200, { "X-Backend": name, "X-Accel-Buffering": "no" });
  if (request.url !== "/download") return response.end("complete");
  let left = Number(seconds);
  const timer = setInterval(() => (--left > 0 ? response.write(".") : response.end("complete")), 1_000);
  response.on("close", () => clearInterval(timer)).write(".");
}).listen(8000, () => console.log("listening"));
