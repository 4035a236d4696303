/** Follows docs/guides/WRITING-PLUGINS.md. Links to this clone stand in for its downloads. */

import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const root = process.cwd();
const run = promisify(execFile);
const links = `mkdir node_modules; ln -s "${root}" node_modules/serf-ts; ln -s "${root}"/node_modules/{@types,.bin} node_modules`;

test("the guide leads from an empty folder to an upgraded plugin", async () => {
  await run(process.execPath, ["scripts/prepare.mjs"]);
  const page = readFileSync("docs/guides/WRITING-PLUGINS.md", "utf8").split("\n## ")[1]!;
  const folder = join(await sandbox.folder(), "peers");
  const env = { ...process.env, npm_config_offline: "true" };
  let agent: Agent | undefined;
  const printed: string[] = [];
  mkdirSync(folder);
  for (const [, name, block = ""] of page.matchAll(/(?:Save this as `(\S+)`:\n\n)?^```\w+\n(.*?)^```$/gms)) {
    if (name !== undefined) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), block);
    } else if (block.startsWith("serf agent")) {
      const args = [`-data-dir=${folder}/data`, /-service=\S+/.exec(block)![0]];
      agent = await sandbox.startAgent({ kind: "ours", name: "web-1", args });
    } else {
      const serf = `serf() { SERF_RPC_ADDR=${agent?.rpcAddress} "${process.execPath}" "${root}/dist/serf.cjs" "$@"; }`;
      const script = `${serf}\n${block.replace(/^npm install .*/m, () => links)}`;
      const { stdout } = await run("bash", ["-ec", script], { cwd: folder, env });
      const shown = /^# (.*)/m.exec(block)?.[1];
      if (shown !== undefined && stdout.includes(shown)) printed.push(shown);
    }
  }
  expect(printed).toEqual([expect.stringMatching(/^Installed/), expect.stringMatching(/^Now at version/)]);
});
