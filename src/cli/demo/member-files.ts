/** Writes the files of the demo's members, as an operator would: a configuration, plugins and a script for deploys. */

import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { shellQuote } from "../../base/text/shell-quote.ts";
import { isStandalone } from "../process/process-name.ts";
import { serfProgram } from "../process/serf-program.ts";
import type { Ports } from "./ports.ts";

export const balancer = "lb";
export const webMembers = ["web-1", "web-2", "web-3"];
export const firstVersion = "1.0";

const greeter = { events: "query:hello", script: 'echo "Hello from $SERF_SELF_NAME"' };

export function configPath(folder: string, member: string): string {
  return join(folder, member, "agent.json");
}

export function shopUrl({ shop }: Ports): string {
  return `http://127.0.0.1:${shop}`;
}

export function writeMemberFiles(folder: string, ports: Ports): void {
  // With a key of its own, the demo cannot merge with another cluster on this computer.
  const key = randomBytes(32).toString("base64");
  const save = (path: string, text: string) => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
    return path;
  };
  const saveJson = (path: string, value: object) => save(path, `${JSON.stringify(value, undefined, 2)}\n`);
  const saveConfig = (name: string, config: object) => {
    const place = { node_name: name, bind: `127.0.0.1:${ports.gossip[name]}`, data_dir: join(folder, name) };
    saveJson(configPath(folder, name), { ...place, encrypt_key: key, ...config });
  };
  const savePlugin = (member: string, name: string, config: object) =>
    saveJson(join(folder, member, "plugins", `${name}.json`), { plugin: name, ...config });

  saveConfig(balancer, { rpc_addr: `127.0.0.1:${ports.rpc}`, tags: { role: "lb" }, event_handlers: [greeter] });
  savePlugin(balancer, "front-door", { folder: pluginPath("front-door"), options: { port: ports.shop } });
  savePlugin(balancer, "dashboard", { options: { listen: `127.0.0.1:${ports.dashboard}` } });

  for (const name of webMembers) {
    const options = { banner: save(join(folder, name, "banner.txt"), ""), url: `${shopUrl(ports)}/` };
    const script = save(join(folder, name, "deploy.sh"), deployScript(options));
    saveConfig(name, {
      rpc_addr: `127.0.0.1:${ports.webRpc[name]}`,
      tags: { role: "web" },
      retry_join: [`127.0.0.1:${ports.gossip[balancer]}`],
      event_handlers: [
        greeter,
        { events: "user:sale", script: `cat > ${shellQuote(options.banner)}` },
        { events: "run:deploy", script: `sh ${shellQuote(script)}`, start_first: ["shop"], catch_up: true },
      ],
    });
    savePlugin(name, "shop", { folder: pluginPath("shop"), options: { ...options, version: firstVersion } });
  }
}

/** The plugins are bundles beside the demo's own. Bun gives embedded bundles another extension. */
function pluginPath(name: string): string {
  return join(import.meta.dirname, `serf-demo-${name}.${isStandalone ? "js" : "cjs"}`);
}

function deployScript({ banner, url }: { readonly banner: string; readonly url: string }): string {
  const shop = [pluginPath("shop"), `banner=${banner}`, `url=${url}`].map(shellQuote).join(" ");
  return `# Starts the new version beside the old one, moves the requests to it, and then stops the old one.
set -e
serf() { ${serfProgram.map(shellQuote).join(" ")} "$@"; }
read -r version
new=shop-$SERF_RUN_ID
log=$(serf plugin install -as "$new" ${shop} "version=$version" 2>&1) || { echo "$log"; exit 1; }
old=$(serf cutover) || { [ $? != 1 ] || serf plugin remove "$new" >/dev/null; exit 1; }
# A crash during an earlier removal can leave an instance without its plugin.
for id in $old; do serf plugin remove "$id" >/dev/null || serf deregister -id="$id" shop; done
`;
}
