// `npm test -- system`: runs check.ts on this system. On Linux, `--wine PATH/node.exe` runs it with Windows' Node, and
// `--as-macos` with the branches for macOS.

import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { buildSync } from "esbuild";

const { values } = parseArgs({ options: { wine: { type: "string" }, "as-macos": { type: "boolean" } } });
// With a space, as in "Program Files".
const folder = mkdtempSync(join(tmpdir(), "serf system "));
const asMacos = "--import=data:text/javascript,Object.defineProperty(process,'platform',{value:'darwin'})";
const env = {
  WINEPREFIX: join(folder, "wine"),
  WINEDEBUG: "-all",
  // Wine would offer to download these two.
  WINEDLLOVERRIDES: "mscoree,mshtml=",
  ...process.env,
  ...(values["as-macos"] && { NODE_OPTIONS: asMacos }),
};
// Under Wine, Node cannot write to a terminal or pipe of Linux.
const output = openSync(join(folder, "output"), "a");
const run = (program: string, ...args: string[]) => {
  const { status, error } = spawnSync(program, args, { cwd: folder, env, stdio: ["ignore", output, output] });
  if (error !== undefined) throw error;
  return status ?? 1;
};

try {
  cpSync(join(import.meta.dirname, "../../../dist"), join(folder, "dist"), { recursive: true });
  const entryPoints = [join(import.meta.dirname, "check.ts")];
  buildSync({ entryPoints, outfile: join(folder, "check.cjs"), bundle: true, platform: "node" });
  const args = ["--test-reporter=spec", "check.cjs"];
  if (values.wine === undefined) process.exitCode = run(process.execPath, ...args);
  else {
    process.exitCode = run("wine", "winecfg", "-v", "win10") || run("wine", values.wine, ...args);
    run("wineserver", "--wait");
  }
  process.stdout.write(readFileSync(join(folder, "output")));
} finally {
  rmSync(folder, { recursive: true, force: true });
}
