import type { Agent } from "../../support/agents/agent.ts";
import { askAgent, pluginsOf } from "../../support/agents/ask-agent.ts";
import { startRegistry } from "../../support/agents/plugin-package.ts";
import type { Sandbox } from "../../support/sandbox.ts";

/** Starts an agent whose npm uses a registry on loopback. */
export async function startPackageAgent(sandbox: Sandbox) {
  const [folder, registry] = [await sandbox.folder(), await startRegistry(sandbox)];
  const start = (env: Record<string, string>) =>
    sandbox.startAgent({ kind: "ours", name: "a", args: [`-plugin-dir=${folder}`], env });
  let agent: Agent = await start(registry.env);
  const plugin = async (...words: string[]) => {
    const { code, stdout } = await askAgent(agent, "plugin", ...words);
    return `${code} ${stdout.trim()}`;
  };
  const crash = async (env = registry.env) => {
    await agent.process.kill();
    agent = await start(env);
  };
  const statuses = async () => (await pluginsOf(agent)).map(({ state, status }) => `${state} ${status}`);
  return { crash, folder, list: () => pluginsOf(agent), plugin, registry, statuses };
}
