/** Builds and packs a copy of the plugin with the clone's own TypeScript and serf-ts, so that nothing is downloaded. */

import { execFile } from "node:child_process";
import { cpSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const here = fileURLToPath(new URL(".", import.meta.url));
const root = join(here, "../..");

/** Resolves to the path of the tarball. `folder` must be empty. */
export async function packPlugin(folder: string): Promise<string> {
  for (const name of ["package.json", "tsconfig.json", "src"])
    cpSync(join(here, name), join(folder, name), { recursive: true });
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(root, join(folder, "node_modules/serf-ts"));
  for (const name of ["@types", ".bin"])
    symlinkSync(join(root, "node_modules", name), join(folder, "node_modules", name));
  const { stdout } = await promisify(execFile)("npm", ["pack", "--silent", "--offline"], { cwd: folder });
  return join(folder, stdout.trim());
}
