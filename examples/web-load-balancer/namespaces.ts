/** The machines of this example in network namespaces, for computers without a container engine. */

import { delimiter } from "node:path";
import { fileURLToPath } from "node:url";
import { type Host, Hosts, requireHosts } from "../shared/hosts.ts";
import type { Machines } from "./machines.ts";

/** Each machine has a /srv of its own, as in the image. */
const boot = 'mount -t tmpfs tmpfs /srv && cp -R srv/. /srv && cd /srv && exec "$@"';

export async function openNamespaces(): Promise<Machines> {
  await requireHosts("haproxy", "curl");
  // The command `serf` is the one at the top of the clone.
  process.env["PATH"] = [fileURLToPath(new URL("../..", import.meta.url)), process.env["PATH"]].join(delimiter);
  const hosts = await Hosts.create("10.79.0");
  const started = new Map<string, Host>();
  const machine = (name: string) => started.get(name) ?? hosts.host(name);
  return {
    title: "network namespaces",
    async start(name, command) {
      started.set(name, await hosts.start(name, ["sh", "-c", boot, "sh", ...command]));
    },
    stop: (name) => machine(name).stop(),
    kill: (name) => machine(name).kill(),
    run: (name, ...command) => machine(name).run(command[0] ?? "", ...command.slice(1)),
    curl: (...words) => machine("ha").run("curl", ...words),
    logs: async (name) => machine(name).lines.join("\n"),
    close: () => hosts.close(),
  };
}
