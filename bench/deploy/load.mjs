// The load of deploy.sh: 20 requests a second, of which every fourth is a POST. At SIGTERM, it prints how many have
// failed. The argument `long` adds one request of 15 seconds.

import { Agent, request } from "node:http";

const loadMsMax = 150_000;
const agent = new Agent({ keepAlive: true });

/** Resolves to whether the whole answer has come in time, with the status 200. */
function send(method, path, limitMs) {
  return new Promise((resolve) => {
    const options = { host: "127.0.0.1", port: 8080, method, path, agent, signal: AbortSignal.timeout(limitMs) };
    const sent = request(options, (response) => {
      response.on("end", () => resolve(response.statusCode === 200));
      response.on("error", () => resolve(false));
      response.resume();
    });
    sent.on("error", () => resolve(false)).end(method === "POST" ? "item=1" : undefined);
  });
}

const long = process.argv[2] === "long" ? send("GET", "/long", 25_000) : undefined;
const results = [];
const timer = setInterval(() => results.push(send(results.length % 4 ? "GET" : "POST", "/", 5_000)), 50);

async function report() {
  clearInterval(timer);
  const failed = (await Promise.all(results)).filter((isOk) => !isOk).length;
  const ofLong = long === undefined ? "" : `, and the long request ${(await long) ? "survives" : "is lost"}`;
  console.log(`${failed} of ${results.length} failed${ofLong}`);
  process.exit();
}

process.on("SIGTERM", report);
setTimeout(report, loadMsMax);
console.log("started");
