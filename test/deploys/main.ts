/**
 * `npm test -- deploys [COUNT]`: deploys on real Docker and systemd, in namespaces without a route out. COUNT is the number
 * of deploys under load, by default 100. Further arguments go to the test runner.
 */

import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { requirePeer } from "../support/peers/peers.ts";

const root = join(import.meta.dirname, "../..");
const [count = "100", ...rest] = process.argv.slice(2);
const run = (program: string, args: readonly string[], env = process.env) =>
  spawnSync(program, args, { env, stdio: "inherit" }).status ?? 1;

if (process.geteuid?.() !== 0) skip("they need root");
if (!requirePeer("haproxy") || !requirePeer("nginx") || !requirePeer("podman"))
  skip("they need scripts/install-peers.sh");
if (run("sh", [join(import.meta.dirname, "fetch-docker.sh")]) !== 0) skip("Docker or Compose cannot be downloaded");
if (run(process.execPath, [join(root, "scripts/build.mjs")]) !== 0) process.exit(1);

// The name is short, because the path of HAProxy's socket below it has a limit of 90 bytes.
const folder = mkdtempSync(join(tmpdir(), "d-"));
const docker = join(root, "out/cache/docker");
const env = {
  PATH: `${docker}:${process.env["PATH"]}:/usr/sbin:/sbin`,
  DOCKER_CONFIG: docker,
  DEPLOYS: count,
  NO_COLOR: "1",
};
const vitest = [process.execPath, join(root, "node_modules/vitest/vitest.mjs"), "run"];
// Ctrl-C ends the tests. This program stays, to remove the folder.
process.on("SIGINT", () => undefined);
const config = `--config=${join(import.meta.dirname, "vitest.config.ts")}`;
process.exitCode = run(join(root, "test/engines/isolate"), [folder, ...vitest, config, ...rest], env);
rmSync(folder, { recursive: true });

function skip(why: string): never {
  console.log(`SKIPPED: the deploys on Docker, because ${why}`);
  process.exit(0);
}
