// Builds everything in dist:
// - serf.cjs: loads the other bundles with their cached code.
// - serf-command.cjs: the command. CommonJS starts faster than an ES module.
// - serf-agent.cjs: `serf agent` and `serf dev`. They are large, so the other commands do not load them.
// - serf-simulate.cjs and serf-dashboard.cjs: `serf simulate` and `serf dashboard`, separate for the same reason.
// - serf-setup.cjs: `serf init` and `serf site`. They need both the agent's configuration and the client.
// - serf-catch-up.cjs: the client with which an agent deploys a release that it has missed.
// - serf-demo.cjs: `serf demo`. Its two plugins are serf-demo-front-door.cjs and serf-demo-shop.cjs.
// - serf-plugin-thread.cjs: the code of a plugin's thread, with the built-in plugins.
// - serf-re2js.cjs and serf-dns-packet.cjs: regular expressions and multicast DNS for the agent.
// - serf-plugins.cjs and serf-client.cjs: `serf-ts/plugins` and `serf-ts/client`, for plugins without their own copy.
// - the library, see build-library.mjs.
// - man: the manual pages.
// - THIRD-PARTY-LICENSES.txt: the licenses of the bundled packages, which require a copy.
// With `--command` it only builds the bundles, which are enough for `./serf`.
// With `--debug` it builds the bundles into out/debug, unminified and with source maps.

import { chmodSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { alias, buildLibrary } from "./build-library.mjs";
import { checkLibraries } from "./bundled-libraries.mjs";
import { loadSource } from "./load-source.mjs";
import { thirdPartyLicenses } from "./third-party-licenses.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const isDebug = process.argv.includes("--debug");
const dist = join(root, isDebug ? "out/debug" : "dist");
mkdirSync(dist, { recursive: true });

/** Excludes large parts from the bundles that import them on demand. Each is loaded from a bundle of its own. */
const partsApart = {
  name: "parts-apart",
  setup(bundle) {
    const parts = {
      "serf-agent": /^\.\/agent-bundle\.ts$/,
      "serf-simulate": /^\.\.\/simulate\/simulate\.ts$/,
      "serf-dashboard": /^(\.\.\/)+dashboard\/index\.ts$/,
      "serf-setup": /^\.\/setup-bundle\.ts$/,
      "serf-catch-up": /^\.\/catch-up-deploy\.ts$/,
      "serf-demo": /^\.\.\/demo\/demo\.ts$/,
    };
    for (const [name, filter] of Object.entries(parts))
      bundle.onResolve({ filter }, ({ kind }) =>
        kind === "dynamic-import" ? { path: `./${name}.cjs`, external: true } : undefined,
      );
  },
};

/** Leaves the plugins in the box out wherever only their names are needed: they run in threads of their own. */
const pluginsApart = {
  name: "plugins-apart",
  setup(bundle) {
    bundle.onResolve({ filter: /^\.\/[a-z]+\/index\.ts$/ }, ({ kind, importer }) =>
      kind === "dynamic-import" && importer.endsWith(join("built-in", "index.ts"))
        ? { path: "./serf-plugin-thread.cjs", external: true }
        : undefined,
    );
  },
};

/** Only programs can make or serve calls, so the agent of the command carries none of that code. */
const callsLeftOut = {
  name: "calls-left-out",
  setup(bundle) {
    bundle.onLoad({ filter: /[/\\]embed[/\\]calls[/\\]calls\.ts$/ }, () => ({
      contents: 'export class Calls { constructor() { throw new Error("serf-ts bug: the command has no calls"); } }',
    }));
  },
};

/** With DEBUG=* in the environment, the libraries for proxies would log the proxy's password and a webhook's secrets. */
const debugLeftOut = {
  name: "debug-left-out",
  setup(bundle) {
    bundle.onLoad({ filter: /node_modules[/\\]debug[/\\]/ }, () => ({ contents: "export default () => () => {};" }));
  },
};

/**
 * Functions that the agent's bundle loads on the first call. Many agents run no handlers or plugins, write no files and
 * receive no regular expressions. Each of these modules costs 0.1 to 1 MB of memory. For instance, re2js contains
 * Unicode tables. The build fails if the code imports another function of these modules.
 */
const lateFunctions = {
  "node:child_process": ["execFile", "spawn", "spawnSync"],
  "node:fs/promises": [
    "access",
    "cp",
    "lstat",
    "mkdtemp",
    "open",
    "readdir",
    "readFile",
    "readlink",
    "rename",
    "rm",
    "rmdir",
    "stat",
    "writeFile",
  ],
  "node:readline": ["createInterface"],
  "node:timers/promises": ["setTimeout"],
  "node:vm": ["runInNewContext"],
};
const lateModules = {
  ...Object.fromEntries(Object.entries(lateFunctions).map(([path, names]) => [path, forwardCalls(path, names)])),
  "node:worker_threads":
    'export function Worker(...given) { return new (require("node:worker_threads").Worker)(...given); }',
  "dns-packet": forwardCalls("./serf-dns-packet.cjs", ["decode", "encode"]),
  re2js: 'export const RE2JS = { compile: (expression) => require("./serf-re2js.cjs").RE2JS.compile(expression) };',
};
/** The command only needs this module for a remote agent, because the executable has its own sockets. */
const lateModulesOfCommand = { "node:net": forwardCalls("node:net", ["connect", "isIP"]) };

/** Puts the built page of the dashboard in the place of the module that builds it. */
const builtPage = {
  name: "built-page",
  setup(bundle) {
    bundle.onLoad({ filter: /[/\\]dashboard[/\\]page[/\\]index\.ts$/ }, async () => {
      const { buildPage } = await loadSource("src/dashboard/page/build-page.ts");
      const { files, sources } = buildPage(join(root, "src/dashboard/page/browser"));
      for (const path of sources) bundled.add(path);
      return { contents: `export const pageFiles = ${JSON.stringify(files)};` };
    });
  },
};

function loadedLate(modules) {
  const namespace = "late";
  return {
    name: "loaded-late",
    setup(bundle) {
      bundle.onResolve({ filter: /^(node:|re2js$|dns-packet$)/ }, ({ path, kind }) =>
        kind === "import-statement" && path in modules ? { path, namespace } : undefined,
      );
      bundle.onResolve({ filter: /^\.\/serf-(re2js|dns-packet)\.cjs$/, namespace }, ({ path }) => ({
        path,
        external: true,
      }));
      bundle.onLoad({ filter: /./, namespace }, ({ path }) => ({ contents: modules[path], resolveDir: root }));
    },
  };
}

function forwardCalls(path, names) {
  const forward = (name) => `export function ${name}(...given) { return require("${path}").${name}(...given); }`;
  return names.map(forward).join("\n");
}

/** The source files of all bundles. */
const bundled = new Set();
const plugins = [partsApart, pluginsApart, builtPage];
const bundles = [
  "serf-plugin-thread",
  "serf-plugins",
  "serf-client",
  "serf-re2js",
  "serf-dns-packet",
  "serf-agent",
  "serf-simulate",
  "serf-dashboard",
  "serf-setup",
  "serf-catch-up",
  "serf-demo",
  "serf-demo-front-door",
  "serf-demo-shop",
  "serf-command",
  "serf",
];
process.once("exit", () => {
  for (const name of bundles) rmSync(unfinished(name), { force: true }); // a failed build leaves them
});
// Load the agent by `require`, so that esbuild wraps each module in a function. V8 then parses them one by one, which
// saves about 2 MB of memory.
await bundle(undefined, "serf-agent", {
  stdin: {
    contents: '"use strict"; module.exports = require("./src/cli/commands/agent-bundle.ts");',
    resolveDir: root,
  },
  plugins: [...plugins, callsLeftOut, loadedLate(lateModules)],
});
// V8 keeps the source text of loaded modules in memory. These modules are large, and few agents need them.
for (const name of ["re2js", "dns-packet"])
  await bundle(undefined, `serf-${name}`, {
    stdin: { contents: `module.exports = require("${name}");`, resolveDir: root },
  });
await bundle("src/plugins/thread/main.ts", "serf-plugin-thread", {
  supported: {}, // import() stays: a plugin may be a module
  plugins: [partsApart, debugLeftOut],
});
await bundle("src/plugins/index.ts", "serf-plugins");
await bundle("src/client/index.ts", "serf-client");
await bundle("src/cli/agent/catch-up-deploy.ts", "serf-catch-up");
await bundle("src/cli/simulate/simulate.ts", "serf-simulate");
await bundle("src/dashboard/index.ts", "serf-dashboard");
await bundle("src/cli/commands/setup-bundle.ts", "serf-setup", {
  plugins: [...plugins, loadedLate({ re2js: lateModules.re2js })],
});
await bundle("src/cli/demo/demo.ts", "serf-demo");
for (const name of ["front-door", "shop"]) await bundle(`src/cli/demo/plugins/${name}.ts`, `serf-demo-${name}`);
// Node ignores the source maps of the bundles that start.ts loads.
if (isDebug) writeFileSync(unfinished("serf"), 'require("./serf-command.cjs");\n');
else await bundle("src/cli/start.ts", "serf");
await bundle("src/cli/main.ts", "serf-command", { plugins: [...plugins, loadedLate(lateModulesOfCommand)] });

if (!isDebug && !process.argv.includes("--command")) {
  for (const path of await buildLibrary(dist)) bundled.add(path);
  writeFileSync(join(dist, "THIRD-PARTY-LICENSES.txt"), thirdPartyLicenses(bundled));
  await writeManPages();
}
for (const name of bundles) renameSync(unfinished(name), join(dist, `${name}.cjs`));

async function bundle(entry, name, options = {}) {
  const { metafile, outputFiles } = await build({
    metafile: true,
    write: false,
    entryPoints: entry && [join(root, entry)],
    outfile: unfinished(name),
    bundle: true,
    alias,
    platform: "node",
    format: "cjs",
    target: "node26",
    supported: { "dynamic-import": false }, // becomes require(), which avoids loading the ES module loader
    // At a crash, Node prints the failing line before the error. So lines must be short.
    ...(isDebug ? { sourcemap: "inline" } : { minifySyntax: true, minifyWhitespace: true, lineLimit: 500 }),
    legalComments: "none",
    external: ["msgpackr-extract"], // native and optional; the bundle must run without it
    plugins,
    logLevel: "warning",
    define: { "import.meta.dirname": "__dirname" },
    ...options,
  });
  checkLibraries(metafile, name);
  for (const path of Object.keys(metafile.inputs)) bundled.add(path);
  // V8 keeps the text in memory, and the paths only name the functions that initialize modules.
  const text = outputFiles[0].text.replace(/(?<=__esm\(\n?\{\n?)"[^"]+"(?=\(\)\{)/g, "_");
  const isStrict = text.startsWith('"use strict"');
  writeFileSync(unfinished(name), isStrict ? text.replace(/(?<=__esm\(\n?\{\n?_\(\)\{\n?)"use strict";?/g, "") : text);
  chmodSync(unfinished(name), 0o755);
}

async function writeManPages() {
  const { renderManPages } = await loadSource("scripts/pages/man-page.ts");
  rmSync(join(dist, "man"), { recursive: true, force: true }); // removes pages of deleted commands
  mkdirSync(join(dist, "man"));
  for (const { fileName, text } of await renderManPages()) writeFileSync(join(dist, "man", fileName), text);
}

/**
 * Returns the temporary path of a bundle. The bundle is renamed when it is complete, so that a command never loads a
 * partial build.
 */
function unfinished(name) {
  return join(dist, `${name}.${process.pid}.tmp.cjs`);
}
