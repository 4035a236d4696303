/**
 * `npm test -- deploys [COUNT | comparison | adoption | remedies | rollbacks]`: deploys on real Docker and systemd, in namespaces without a route
 * out. COUNT is the number of deploys under load, by default 100. A word runs the tests of that folder instead. Further
 * arguments go to the test runner.
 *
 * SERF_TS_COMPOSE chooses a version of Compose from conda-forge, and SERF_TS_COMMAND another build of the command.
 * SERF_TS_STORE=containerd takes the Docker of Debian unstable, with that image store.
 */

import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { cacheFolder, requirePeer } from "../support/peers/peers.ts";

const root = join(import.meta.dirname, "../..");
const [choice = "100", ...rest] = process.argv.slice(2);
const { SERF_TS_COMMAND: command, SERF_TS_COMPOSE: composeVersion, SERF_TS_STORE: store } = process.env;
const isRoot = process.geteuid?.() === 0;
const run = (program: string, args: readonly string[], env = process.env) =>
  spawnSync(program, args, { env, stdio: "inherit" }).status ?? 1;

if (!isRoot) skip("they need root");
if (!(["haproxy", "nginx", "podman", "catatonit"] as const).every(requirePeer))
  skip("they need scripts/install-peers.sh");
if (run("sh", [join(import.meta.dirname, "fetch-docker.sh")]) !== 0)
  skip("Docker or Compose cannot be downloaded with apt and micromamba");
const docker = join(cacheFolder, "docker");
if (store && run("sh", [join(import.meta.dirname, "fetch-newest-docker.sh")]) !== 0) process.exit(1);
const programs = store ? `${join(cacheFolder, "newest-docker")}:${docker}` : docker;
const compose = composeVersion ? fetchCompose(composeVersion) : join(docker, "cli-plugins/docker-compose");
if (!command && run(process.execPath, [join(root, "scripts/build.mjs")]) !== 0) process.exit(1);

// The name is short, because the path of HAProxy's socket below it has a limit of 90 bytes.
const folder = mkdtempSync(join(tmpdir(), "d-"));
mkdirSync(join(folder, ".docker/cli-plugins"), { recursive: true });
symlinkSync(compose, join(folder, ".docker/cli-plugins/docker-compose"));
const env = {
  PATH: `${programs}:${process.env["PATH"]}:/usr/sbin:/sbin`,
  DOCKER_CONFIG: join(folder, ".docker"),
  DOCKER_CGROUP: `serf-ts-${basename(folder)}`,
  DEPLOYS: choice,
  DEPLOY_TESTS: join("test/deploys", /^\d+$/.test(choice) ? "" : choice, "*.test.ts"),
  SERF_TS_COMMAND: resolve(command || join(root, "dist/serf.cjs")),
  SERF_TS_COMPOSE: composeVersion,
  SERF_TS_STORE: store,
  NO_COLOR: "1",
};
const vitest = [process.execPath, join(root, "node_modules/vitest/vitest.mjs"), "run"];
// Ctrl-C ends the tests. This program stays, to remove the folder.
process.on("SIGINT", () => undefined);
const config = `--config=${join(import.meta.dirname, "vitest.config.ts")}`;
process.exitCode = run(join(root, "test/engines/isolate"), [folder, ...vitest, config, ...rest], env);
rmSync(folder, { recursive: true });

function fetchCompose(version: string): string {
  if (run("sh", [join(root, "test/support/peers/conda-program.sh"), "docker-compose", version]) !== 0) process.exit(1);
  return join(cacheFolder, `peers/docker-compose-${version}`);
}

/** CI may skip these tests only if it is not root. */
function skip(why: string): never {
  const isRequired = isRoot && process.env["SERF_TS_REQUIRE_PEERS"] === "1";
  console.log(`${isRequired ? "FAILED" : "SKIPPED"}: the deploys on Docker, because ${why}`);
  process.exit(isRequired ? 1 : 0);
}
