// `npm run docs:api`: writes a page for each entry point into docs/api, from the docstrings and the declarations of
// options. It fails if something public has no docstring. With `--check` it writes nothing, and fails if a page is stale.

import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { alias } from "../build-library.mjs";
import { explainOption } from "../library-declarations.mjs";
import { installTools } from "./install.mjs";

installTools();
const { Application } = await import("typedoc");
const { load: markdown } = await import("typedoc-plugin-markdown");

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");
const pages = join(root, "docs", "api");
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/** Option types that are derived from declarations. Their pages get a table of options instead of the derivation. */
const optionTypes = [
  { type: "SerfOptions", file: "src/serf/options.ts", declarations: "serfOptions" },
  { type: "MemberlistOptions", file: "src/memberlist/options.ts", declarations: "memberlistOptions" },
  { type: "AgentOptions", file: "src/agent/options/agent-options.ts", declarations: "agentOptions" },
];

const folder = mkdtempSync(join(tmpdir(), "serf-ts-api-"));
try {
  await generate(folder);
  const options = await loadOptions();
  for (const name of new Set([...readdirSync(folder), ...readdirSync(pages)])) {
    if (name === "README.md" || !name.endsWith(".md")) continue;
    const page = readPage(folder, name);
    update(name, page && improve(page, options));
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}

function readPage(parent, name) {
  return existsSync(join(parent, name)) ? readFileSync(join(parent, name), "utf8") : undefined;
}

/** `text` is undefined for the page of a removed entry point. */
function update(name, text) {
  if (text === readPage(pages, name)) return;
  if (process.argv.includes("--check")) {
    console.error(`docs/api/${name} is stale. Run "npm run docs:api", and commit the result.`);
    process.exitCode = 1;
  } else if (text === undefined) rmSync(join(pages, name));
  else writeFileSync(join(pages, name), text);
}

async function generate(target) {
  const entries = Object.entries(manifest.exports).filter(([name]) => !name.endsWith(".json") && !name.endsWith("*"));
  const names = new Map(
    entries.map(([name, { types }]) => [types.replace(/^\.\/dist\/(.*?)(\/?index)?\.d\.ts$/, "$1") || "index", name]),
  );
  const app = await Application.bootstrapWithPlugins({
    name: manifest.name,
    entryPoints: entries.map(([, { types }]) => join(root, types.replace("./dist", "src").replace(".d.ts", ".ts"))),
    tsconfig: join(root, "tsconfig.json"),
    plugin: [markdown],
    outputs: [{ name: "markdown", path: target }],
    readme: "none",
    disableGit: true,
    disableSources: true,
    excludeExternals: true,
    excludePrivate: true,
    excludeProtected: true,
    excludeInternal: true,
    // Another compiler checks the code.
    skipErrorChecking: true,
    sort: ["kind", "alphabetical"],
    logLevel: "Warn",
    treatWarningsAsErrors: true,
    validation: { notExported: false, invalidLink: true, notDocumented: true },
    requiredToBeDocumented: ["Class", "Interface", "TypeAlias", "Function", "Variable", "Method"],
    intentionallyNotDocumented: ["plugins.PluginContext.use.A"],
    hideBreadcrumbs: true,
    hidePageHeader: true,
    hideGroupHeadings: false,
    parametersFormat: "table",
    interfacePropertiesFormat: "table",
    classPropertiesFormat: "table",
    typeDeclarationFormat: "table",
    entryFileName: "README",
  });
  ignoreInferredTypes(app.logger);
  app.options.setValue("blockTags", [...app.options.getValue("blockTags"), "@ts-ignore"]);
  // Set it here, because choosing the output resets it.
  app.options.setValue("router", "module");
  const project = await app.convert();
  if (project === undefined) throw new Error("the sources cannot be read");
  for (const module of project.children ?? []) {
    const name = names.get(module.name);
    if (name !== undefined) module.name = name.replace(/^\.\/?/, "") || manifest.name;
  }
  app.validate(project);
  await app.generateOutputs(project);
  if (app.logger.hasErrors() || app.logger.hasWarnings()) process.exitCode = 1;
}

/** Ignores a wrong warning: a property of a type that is inferred from a schema has its comment twice. */
function ignoreInferredTypes(logger) {
  const log = logger.log.bind(logger);
  logger.log = (message, level) => {
    if (!message.includes("has multiple declarations with a comment")) log(message, level);
  };
}

/** Returns the declarations of each option type, which have the texts of `--help`. */
async function loadOptions() {
  const options = new Map();
  for (const { type, file, declarations } of optionTypes) {
    const { outputFiles } = await build({
      entryPoints: [join(root, file)],
      alias,
      bundle: true,
      format: "esm",
      platform: "node",
      external: ["re2js"],
      write: false,
    });
    const loaded = await import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);
    options.set(type, loaded[declarations]);
  }
  return options;
}

function optionTable(declarations) {
  const rows = Object.entries(declarations).map(([name, { type, default: value, doc }]) => {
    const kind = type.name === "duration" ? "milliseconds" : type.name;
    return `| \`${name}\` | ${cell(kind)} | ${value === undefined ? "" : cell(`\`${JSON.stringify(value)}\``)} | ${cell(doc)} |`;
  });
  return ["| option | type | default | what it does |", "|---|---|---|---|", ...rows].join("\n");
}

function cell(text) {
  return text.replaceAll("|", "\\|");
}

/** Removes repeated definitions of named types, and inserts the descriptions of options. */
function improve(page, options) {
  let text = page
    .replace(/(?:`"[A-Z_]+"` \\\| ){9,}`"[A-Z_]+"`/g, "[`ErrorCode`](#errorcode)")
    .replace(
      /(?<=`(memberlist|serf)\?` \| `readonly` \| `Partial`\\<)\[`ResolvedOptions`\]\S*\\<\\\{ .* \\\}\\>/g,
      (_, property) =>
        property === "serf"
          ? "[`SerfOptions`](serf-ts.md#serfoptions)"
          : "[`MemberlistOptions`](memberlist.md#memberlistoptions)",
    )
    .replace(/^\| .*\| `Partial\.\w+` \|\n/gm, "")
    .replace("- `GivenSerfOptions`", "- [`SerfOptions`](#serfoptions), each of which can be left out")
    .replace(/\| - \| `GivenSerfOptions\.(\w+)` \|/g, (_, name) => {
      return `| ${cell(explainOption(options.get("SerfOptions")[name]))} | \`SerfOptions.${name}\` |`;
    });
  for (const [type, declarations] of options) {
    const section = new RegExp(`(?<=\\n### ${type}\\n)[\\s\\S]*?(?=\\n\\*\\*\\*\\n|\\n## |$)`);
    text = text.replace(section, (body) => `\n${descriptionOf(body)}\n\n${optionTable(declarations)}\n`);
  }
  return `${text.trimEnd()}\n`;
}

/** Returns the first paragraph that is neither the type nor a heading. */
function descriptionOf(body) {
  return body.split("\n\n").find((paragraph) => /^\w/.test(paragraph.trim())) ?? "";
}
