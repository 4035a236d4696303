// The shop and the blog. Two versions are broken: 1.2 answers with errors, and 1.3 does not start.

import { createServer } from "node:http";
import { hostname } from "node:os";

const { SITE, VERSION } = process.env;
if (VERSION === "1.3") throw new Error("this version does not start");

createServer((request, response) => {
  response.writeHead(VERSION === "1.2" ? 500 : 200).write(`${SITE} ${VERSION} `);
  setTimeout(() => response.end(`from ${hostname()}\n`), request.url === "/slow" ? 1500 : 0);
}).listen(8000);

// It does not wait for its requests, so only the drain of a deploy saves them.
process.on("SIGTERM", () => process.exit());
