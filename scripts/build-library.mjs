// Builds the library in dist: one module for each entry point of package.json, shared modules in dist/shared, and
// declarations. The modules include the packages that they use. So serf-ts has no dependencies, and also works from a
// linked folder.

import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { checkLibraries } from "./bundled-libraries.mjs";
import { writeCommonJs } from "./library-commonjs.mjs";
import { improveDeclarations } from "./library-declarations.mjs";

/** The main file of jsonc-parser cannot be bundled, and brings a formatter that is not needed. */
export const alias = { "jsonc-parser": "jsonc-parser/lib/esm/impl/parser.js" };

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const entries = Object.values(exports).flatMap((entry) => entry.default ?? []);

/** Another build may be writing to such a folder. The dot keeps its name apart from those of modules. */
const temporaryPrefix = "library.tmp.";

/** Replaces the library in the folder `dist`. Returns the paths of all source files in its modules. */
export async function buildLibrary(dist) {
  const fresh = mkdtempSync(join(dist, temporaryPrefix));
  try {
    const sources = await writeModules(fresh);
    const tsc = join(root, "node_modules/typescript/bin/tsc");
    execFileSync(process.execPath, [tsc, "-p", join(root, "tsconfig.build.json"), "--outDir", fresh], {
      stdio: "inherit",
    });
    await improveDeclarations(
      fresh,
      entries.map((path) => path.replace(/^\.\/dist\/(.*)\.js$/, "$1.d.ts")),
    );
    await writeCommonJs(
      fresh,
      entries.map((path) => path.replace("./dist/", "")),
    );
    for (const name of readdirSync(dist)) {
      if (!name.endsWith(".cjs") && !name.startsWith(temporaryPrefix)) rmSync(join(dist, name), { recursive: true });
    }
    for (const name of readdirSync(fresh)) renameSync(join(fresh, name), join(dist, name));
    return sources;
  } finally {
    rmSync(fresh, { recursive: true, force: true });
  }
}

async function writeModules(folder) {
  const { metafile } = await build({
    metafile: true,
    entryPoints: entries.map((path) => join(root, path.replace("./dist/", "src/").replace(/\.js$/, ".ts"))),
    outbase: join(root, "src"),
    outdir: folder,
    chunkNames: "shared/[name]-[hash]",
    bundle: true,
    alias,
    splitting: true,
    platform: "node",
    format: "esm",
    target: "node26",
    legalComments: "none", // dist/THIRD-PARTY-LICENSES.txt has them
    plugins: [bufferOfNode],
    logLevel: "warning",
  });
  checkLibraries(metafile);
  return Object.keys(metafile.inputs);
}

/** Replaces the `require("buffer")` of dns-packet by an import, because ES modules have no `require`. */
const bufferOfNode = {
  name: "buffer-of-node",
  setup(bundle) {
    bundle.onResolve({ filter: /^buffer$/ }, ({ path }) => ({ path, namespace: "node" }));
    bundle.onLoad({ filter: /./, namespace: "node" }, () => ({ contents: 'export { Buffer } from "node:buffer";' }));
  },
};
