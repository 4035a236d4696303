import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { buildSync } from "esbuild";

/** A file that browsers load. */
export interface PageFile {
  /** "/" is the start page. */
  readonly path: string;
  readonly type: string;
  readonly body: string | Uint8Array;
}

/** Bundles the page. `folder` has the source files of the browser code. */
export function buildPage(folder: string): {
  readonly files: readonly PageFile[];
  readonly sources: readonly string[];
} {
  const { metafile, outputFiles } = buildSync({
    entryPoints: { app: join(folder, "main.tsx"), style: join(folder, "style.css") },
    outdir: "/",
    write: false,
    metafile: true,
    bundle: true,
    minify: true,
    format: "esm",
    target: ["chrome123", "firefox120", "safari17.5"],
    jsx: "automatic",
    jsxImportSource: "preact",
    charset: "utf8",
    legalComments: "none", // dist/THIRD-PARTY-LICENSES.txt has the licences
    logLevel: "warning",
  });
  const built = outputFiles.map(({ path, text }) => ({
    path: `/${relative("/", path)}`,
    type: path.endsWith(".css") ? "text/css; charset=utf-8" : "text/javascript; charset=utf-8",
    body: text,
  }));
  const start = readFileSync(join(folder, "start.html"), "utf8");
  return {
    files: [{ path: "/", type: "text/html; charset=utf-8", body: start }, ...built],
    sources: Object.keys(metafile.inputs),
  };
}
