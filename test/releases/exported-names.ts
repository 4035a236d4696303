/** Checks that today's library still exports every value and type of a release. Further names are additions. */

import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./builds.ts";
import { entriesOf } from "./redirect.ts";

/** `built` has the build of the release, and `redirected` today's. Returns the problems. */
export function findMissingNames(built: string, redirected: string): readonly string[] {
  const lines = entriesOf(built).flatMap((entry, index) => {
    const declarations = readFileSync(join(built, entry.replace(/\.js$/, ".d.ts")), "utf8");
    const names = namesIn(declarations);
    if (names.length === 0) throw new Error(`Found no names in the declarations of ${entry}`);
    return names.map((name) => `export { ${name} as _${index}_${name.replace("type ", "")} } from "${entry}";`);
  });
  writeFileSync(join(redirected, "names.ts"), lines.join("\n"));
  const settings = { extends: "./tsconfig.json", include: ["names.ts"] };
  writeFileSync(join(redirected, "names.json"), JSON.stringify(settings));
  const compiler = [join(root, "node_modules/typescript/bin/tsc"), "-p", "names.json"];
  const { status, stdout } = spawnSync(process.execPath, compiler, { cwd: redirected, encoding: "utf8" });
  console.log(`${lines.length} exported names`);
  return status === 0 ? [] : [`Breaks: the exported names\n${stdout}`];
}

/** The names of types begin with "type ". */
function namesIn(declarations: string): string[] {
  const listed = [...declarations.matchAll(/^export (type )?\{([^}]*)\}/gm)].flatMap(([, type = "", list = ""]) =>
    (list.match(/(type )?\w+(?=\s*(,|$))/g) ?? []).map((name) => `${type}${name}`),
  );
  const declared = [...declarations.matchAll(/^export (?:(declare) )?\w+ (\w+)/gm)];
  return [...listed, ...declared.map(([, isValue, name = ""]) => (isValue ? name : `type ${name}`))];
}
