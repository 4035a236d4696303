/**
 * `npm test -- engines`: runs the image, the examples and the files of deploy/ on real Docker, Nomad, Kubernetes, Consul
 * and systemd. Arguments select test files. Only the base images are made with a network, by Podman from this machine's
 * Debian. All else runs in namespaces without a route out.
 */

import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openEngine } from "../../examples/shared/containers.ts";

const here = import.meta.dirname;
/** Each prints its version, and asks no server. */
const versionCommands = [
  "dockerd --version",
  "docker-compose version",
  "nomad version",
  "consul version",
  "etcd --version",
  "kube-apiserver --version",
  "kube-controller-manager --version",
  "kubectl version --client",
  "systemctl --version",
];

process.env["CHECKPOINT_DISABLE"] = "1";
// Nothing may lead a command to the user's own engines and clusters.
for (const name of Object.keys(process.env))
  if (/^(DOCKER|NOMAD|CONSUL|KUBE|SERF)/.test(name)) delete process.env[name];

for (const command of versionCommands) {
  const { status, stdout } = spawnSync(command, { shell: true, encoding: "utf8" });
  if (status !== 0) stop(`"${command}" failed. CONTRIBUTING.md lists the programs that PATH must have.`);
  console.log(`${command.split(" ")[0]!.padEnd(24)} ${stdout.split("\n")[0]}`);
}

const podman = (await openEngine()) ?? stop("These tests need root and Podman.");
// The name is short, because the path of HAProxy's socket below it has a limit of 90 bytes.
const folder = mkdtempSync(join(tmpdir(), "e-"));
// Ctrl-C ends the tests. This program stays, to remove the folder.
process.on("SIGINT", () => undefined);
try {
  await podman.build("docker.io/library/debian:offline", join(here, "offline-debian"));
  const images = ["debian:offline", "node:26-bookworm-slim", "registry"];
  await podman.run("store", "save", "--multi-image-archive", "--output", join(folder, "images.tar"), ...images);
  const vitest = [process.execPath, join(here, "../../node_modules/vitest/vitest.mjs"), "run"];
  const words = [folder, ...vitest, "--config", join(here, "vitest.config.ts"), ...process.argv.slice(2)];
  process.exitCode = spawnSync(join(here, "isolate"), words, { stdio: "inherit" }).status ?? 1;
} finally {
  await podman.close();
  rmSync(folder, { recursive: true });
}
console.log("Not run: pods on a kubelet, and examples/deploy-pipeline on Docker.");

function stop(problem: string): never {
  console.error(problem);
  process.exit(1);
}
