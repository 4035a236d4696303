// Improves the compiler's declarations of the library. Option types become plain lists with an explanation of each
// option, which editors show. Unreachable files are removed.

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { loadSource } from "./load-source.mjs";

/** The option types and the declarations that they are derived from. */
const optionTypes = [
  { path: "memberlist/options", type: "MemberlistOptions", declarations: "memberlistOptions" },
  { path: "serf/options", type: "SerfOptions", declarations: "serfOptions" },
  { path: "agent/options/agent-options", type: "AgentOptions", declarations: "agentOptions" },
];

/** `folder` holds the declarations of the compiler, and `entries` are paths in it. */
export async function improveDeclarations(folder, entries) {
  for (const { path, type, declarations } of optionTypes) {
    const file = join(folder, `${path}.d.ts`);
    const { [declarations]: options } = await loadSource(`src/${path}.ts`);
    writeFileSync(file, describeOptions(readFileSync(file, "utf8"), type, declarations, options));
  }
  removeUnreachable(folder, entries);
  exportLocalTypes(folder);
}

/**
 * With `declaration: true`, the compiler must be able to name each type of a value that a program exports. For a type
 * that no entry point exports, it uses the path "serf-ts/internal/*" of package.json. So each file exports its types.
 */
function exportLocalTypes(folder) {
  for (const name of readdirSync(folder, { recursive: true }).filter((one) => one.endsWith(".d.ts"))) {
    const file = join(folder, name);
    writeFileSync(file, readFileSync(file, "utf8").replace(/^interface /gm, "export interface "));
  }
}

/** Replaces a derived type and removes its declarations, which programs cannot import. */
function describeOptions(text, type, declarations, options) {
  const block = new RegExp(
    `(?:^/\\*\\*.*\\*/\\n)?^export declare const ${declarations}: \\{\\n[\\s\\S]*?^\\};\\n`,
    "m",
  );
  const derived = `export type ${type} = ResolvedOptions<typeof ${declarations}>;`;
  // The compiler writes out the options type of another layer here. Restore its name.
  const [declared] = block.exec(text.replace(/\bResolvedOptions<\{\n[\s\S]*?\n {4}\}>/, "MemberlistOptions")) ?? [];
  if (declared === undefined || !text.includes(derived)) throw new Error(`no type ${type} made from ${declarations}`);
  const types = new Map(
    [
      ...declared.matchAll(
        /^ {4}(?:readonly )?(\w+): (?:\{\n(?: {8}.*\n)*? {8}readonly type: )?import\("[^"]+"\)\.Option(?:Type)?<(.*)>;$/gm,
      ),
    ].map(([, name, valueType]) => [name, valueType]),
  );
  const properties = Object.entries(options).map(([name, option]) => {
    if (!types.has(name)) throw new Error(`the type of the option ${name} is not found in the declarations`);
    return `    /** ${explainOption(option).replaceAll("*/", "*\\/")} */\n    readonly ${name}: ${types.get(name)};\n`;
  });
  return text.replace(block, "").replace(derived, () => `export type ${type} = {\n${properties.join("")}};`);
}

/** Returns the description of an option, with its default. */
export function explainOption({ doc, default: value }) {
  const isEmpty = value === undefined || value === "" || (typeof value === "object" && Object.keys(value).length === 0);
  return `${doc}${isEmpty ? "" : ` Default: ${JSON.stringify(value)}.`}`;
}

/** No editor shows these to a program. */
const privateComments = /^ +\/\*\*.*\*\/\n(?= +private )/gm;

function removeUnreachable(folder, entries) {
  const reached = new Set(entries.map((path) => join(folder, path)));
  for (const file of reached) {
    writeFileSync(file, readFileSync(file, "utf8").replace(privateComments, ""));
    for (const [, path] of readFileSync(file, "utf8").matchAll(/(?:from |import\()"(\.[^"]+)\.ts"/g)) {
      reached.add(join(dirname(file), `${path}.d.ts`));
    }
  }
  for (const name of readdirSync(folder, { recursive: true })) {
    const file = join(folder, name);
    if (name.endsWith(".d.ts") && !reached.has(file)) rmSync(file);
  }
  const missing = [...reached].filter((file) => !existsSync(file));
  if (missing.length > 0) throw new Error(`missing declarations: ${missing.join(", ")}`);
}
