import { basename, join } from "node:path";
import { build } from "esbuild";

/** Makes one file of JavaScript of each program in TypeScript, and returns the paths. Node starts these in a tenth of the time that it takes with a loader. */
export async function bundlePrograms(programs: readonly string[], folder: string): Promise<readonly string[]> {
  await build({
    entryPoints: [...programs],
    outdir: folder,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    mainFields: ["module", "main"],
    platform: "node",
    format: "esm",
    target: "node26",
    // Packages that are CommonJS load Node's modules by it.
    banner: { js: 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);' },
    logLevel: "warning",
  });
  return programs.map((program) => join(folder, basename(program).replace(/\.ts$/, ".mjs")));
}
