/** Runs the edits of Compose files in docs/guides/SECOND-MACHINE.md. `npm test -- first-server` follows the whole page. */

import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const page = readFileSync(new URL("../../../docs/guides/SECOND-MACHINE.md", import.meta.url), "utf8");
const [onFirst = "", onSecond = ""] = page.match(/^sed .* \/srv\/\*\/compose\.yaml$/gm) ?? [];

/** Only the published ports may change. The other addresses lead to the container itself, or to the first machine. */
const composeFile = (published: string, first: string) => `services:
  app:
    ports: ["${published}:20000-20099:8000", "${published}::9000"]
    environment: { CACHE: "redis://${first}:6379" }
    healthcheck: { test: curl http://127.0.0.1:8000/health }
  db:
    ports:
      - { host_ip: ${published}, published: 5432, target: 5432 }
`;

test.skipIf(process.platform !== "linux").each([
  ["10.0.0.1", "10.0.0.2"],
  ["10.0.0.2", "10.0.0.3"],
  ["192.168.7.20", "192.168.7.201"],
])("with machines at %s and %s, each publishes its containers at its own address", async (first, second) => {
  const folder = await sandbox.folder();
  const file = join(folder, "web/compose.yaml");
  mkdirSync(join(folder, "web"));
  writeFileSync(file, composeFile("127.0.0.1", first));
  const edit = (command: string) => {
    const adapted = command.replace(/10\.0\.0\.([12])/g, (_, last) => (last === "1" ? first : second));
    execFileSync("sh", ["-c", adapted.replace("/srv/", `${folder}/`)]);
    return readFileSync(file, "utf8");
  };
  expect([edit(onFirst), edit(onSecond)]).toEqual([composeFile(first, first), composeFile(second, first)]);
});
