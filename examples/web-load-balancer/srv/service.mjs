// The web server of one container: answers with its host name. On SIGTERM it answers open requests, then ends.
// The version "bad" starts, but answers only with errors.

import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { hostname } from "node:os";

const version = readFileSync("version", "utf8").trim();
const status = version === "bad" ? 500 : 200;
const server = createServer((_request, response) => response.writeHead(status, { version }).end(`${hostname()}\n`));
server.listen(3000, () => console.log(`${hostname()} serves on port 3000`));
process.once("SIGTERM", () => server.close());
