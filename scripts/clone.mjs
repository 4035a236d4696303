import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

/** The folder of the clone. */
export const root = fileURLToPath(new URL("..", import.meta.url));

/** Installs and builds what is outdated. If that fails, this process ends. */
export function prepareClone() {
  const { status } = spawnSync(process.execPath, ["scripts/prepare.mjs"], { cwd: root, stdio: "inherit" });
  if (status !== 0) process.exit(status ?? 1);
}

/** Unpacks HashiCorp Serf into the clone's cache, if possible. Programs that need it report if it is missing. */
export function fetchSerf() {
  spawnSync("sh", ["scripts/fetch-serf.sh"], { cwd: root, stdio: "inherit" });
}
