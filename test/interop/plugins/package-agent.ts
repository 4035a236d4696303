import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import type { Agent } from "../../support/agents/agent.ts";
import { askAgent, pluginsOf } from "../../support/agents/ask-agent.ts";
import { startRegistry } from "../../support/agents/plugin-package.ts";
import { cacheFolder } from "../../support/peers/peers.ts";
import type { Sandbox } from "../../support/sandbox.ts";

const folderOfNpm9 = `${cacheFolder}/peers/npm-9/node_modules/.bin`;
const ownPath = process.env["PATH"]!;

/** The machine's own npm, and that of Debian, which `test/support/peers/npm-9.sh` downloads. */
export const npms = [
  { version: String(execFileSync("npm", ["--version"])).trim(), PATH: ownPath, exists: true },
  { version: "9.2.0", PATH: `${folderOfNpm9}:${ownPath}`, exists: existsSync(folderOfNpm9) },
] as const;

/** Starts an agent whose npm uses a registry on loopback. */
export async function startPackageAgent(sandbox: Sandbox, PATH = ownPath) {
  const [folder, registry] = [await sandbox.folder(), await startRegistry(sandbox)];
  const start = (env: Record<string, string>) =>
    sandbox.startAgent({ kind: "ours", name: "a", args: [`-plugin-dir=${folder}`], env: { PATH, ...env } });
  let agent: Agent = await start(registry.env);
  const plugin = async (...words: string[]) => {
    const { code, stdout } = await askAgent(agent, "plugin", ...words);
    return `${code} ${stdout.trim()}`;
  };
  const crash = async (env: Record<string, string> = registry.env) => {
    await agent.process.kill();
    agent = await start(env);
  };
  const statuses = async () => (await pluginsOf(agent)).map(({ state, status }) => `${state} ${status}`);
  return { crash, folder, list: () => pluginsOf(agent), plugin, registry, statuses };
}
