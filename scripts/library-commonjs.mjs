// Writes the library once more as CommonJS, for loaders such as jest's that cannot require an ES module. Node and
// bundlers never load it: by the conditions `module-sync` and `module`, their `require` gets the same classes as `import`.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { transform } from "esbuild";

/** Converts the modules in `folder` one by one, so that the entry points still share their classes. */
export async function writeCommonJs(folder, entries) {
  const write = (path, ending, text) => {
    const target = join(folder, "commonjs", path.replace(/\.js$/, ending));
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, text);
  };
  const settings = { format: "cjs", target: "node26", supported: { "dynamic-import": false } };
  for (const path of readdirSync(folder, { recursive: true }).filter((name) => name.endsWith(".js"))) {
    const { code } = await transform(readFileSync(join(folder, path), "utf8"), settings);
    write(path, ".cjs", `"use strict";\n${code.replace(/\brequire\("(\.[^"]+)\.js"\)/g, 'require("$1.cjs")')}`);
  }
  for (const path of entries) {
    const declarations = posix.relative(posix.dirname(`commonjs/${path}`), path);
    write(path, ".d.cts", `export * from "${declarations}";\n`);
  }
}
