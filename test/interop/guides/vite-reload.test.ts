/** The recipe "Reloads during development", under Vite's two ways to run a server's modules. */

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdir, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const run = promisify(execFile);
const root = join(import.meta.dirname, "../../..");
const [, recipe] = /## Reloads during development.*?```js\n(.*?)```/s.exec(
  readFileSync("docs/guides/LIBRARY.md", "utf8"),
)!;

const developmentServer = (load: string) => `
  import { readFileSync, writeFileSync } from "node:fs";
  import { setTimeout as sleep } from "node:timers/promises";
  import { createServer } from "vite";
  const server = { middlewareMode: true, ws: false };
  const vite = await createServer({ server, logLevel: "silent", ssr: { external: ["serf-ts"] } });
  const greet = async () => String(await (await ${load}("/serf.js")).node.service("greeter").call("greet", "Ada"));
  let last;
  for (const word of ["Hello", "Hi", "Hey"]) {
    while (!(await greet()).startsWith(word + ",")) {
      writeFileSync("serf.js", readFileSync("serf.js", "utf8").replace(last + ",", word + ","));
      await sleep(300);
    }
    console.log(await greet());
    last = word;
  }
  process.exit();
`;

test.each(["vite.ssrLoadModule", "vite.environments.ssr.runner.import"])(
  "an edit takes effect with %s",
  async (load) => {
    await run(process.execPath, ["scripts/prepare.mjs"]);
    const cwd = await sandbox.folder();
    await mkdir(join(cwd, "node_modules"));
    await symlink(root, join(cwd, "node_modules/serf-ts"));
    await symlink(join(root, "node_modules/vite"), join(cwd, "node_modules/vite"));
    await writeFile(
      join(cwd, "serf.js"),
      recipe!.replace("({ services", `({ bind: "127.0.0.1:${await sandbox.port()}", services`),
    );
    await writeFile(join(cwd, "dev.mjs"), developmentServer(load));
    const { stdout } = await run(process.execPath, ["dev.mjs"], { cwd, timeout: 90_000 });
    expect(stdout).toBe("Hello, Ada\nHi, Ada\nHey, Ada\n");
  },
);
