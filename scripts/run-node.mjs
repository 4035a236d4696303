import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

/** The folder of the clone. */
export const root = fileURLToPath(new URL("..", import.meta.url));

/** Runs Node in the clone. If that fails, this process ends with the same status. */
export function runNode(...parameters) {
  const { status, error } = spawnSync(process.execPath, parameters, { cwd: root, stdio: "inherit" });
  if (error !== undefined) throw error;
  if (status !== 0) process.exit(status ?? 1);
}
