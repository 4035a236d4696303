/** Starts the machines, and runs the command in its arguments on lb-1. The machines end with it, or with this program. */

import { spawnSync } from "node:child_process";
import { requireHosts } from "../shared/hosts.ts";

await requireHosts("bash", "curl", "haproxy", "iptables", "netavark", "openssl", "podman", "runc", "tar");

const namespaces = "--pdeathsig KILL unshare --net --mount --uts --pid --fork --kill-child=TERM --mount-proc".split(
  " ",
);
// Other variables could lead to an agent, an engine or a proxy of this computer.
const env = { PATH: process.env["PATH"], TERM: process.env["TERM"], HOME: "/run" };
const { status } = spawnSync("setpriv", [...namespaces, "machines/start", ...process.argv.slice(2)], {
  env,
  stdio: "inherit",
});
process.exit(status ?? 1);
