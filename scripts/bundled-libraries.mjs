// The libraries that each bundle may contain. A stray import would cost every agent or embedded node memory.

/** By the name of a bundle of the command, or by an entry point of the library.  */
const permitted = {
  "serf-agent": ["jsonc-parser", "msgpackr", "valibot"],
  "serf-re2js": ["re2js"],
  "serf-dns-packet": ["@leichtgewicht/ip-codec", "dns-packet"],
  "serf-plugin-thread": [
    "@leichtgewicht/ip-codec",
    "agent-base",
    "debug",
    "diff",
    "dns-packet",
    "handlebars",
    "http-proxy-agent",
    "https-proxy-agent",
    "jsonc-parser",
    "parse-ms",
    "pretty-ms",
    "proxy-agent-negotiate",
    "re2js",
    "source-map",
    "valibot",
  ],
  "serf-plugins": ["jsonc-parser", "valibot"],
  "serf-client": ["jsonc-parser", "msgpackr", "valibot"],
  "serf-simulate": ["echarts", "jsonc-parser", "re2js", "simple-ascii-chart", "tslib", "valibot", "zrender"],
  "serf-dashboard": [
    "@hono/node-server",
    "@opentelemetry/api",
    "@valibot/to-json-schema",
    "bintrees",
    "hono",
    "jsonc-parser",
    "msgpackr",
    "prom-client",
    "re2js",
    "tdigest",
    "valibot",
  ],
  "serf-catch-up": ["jsonc-parser", "msgpackr", "valibot"],
  "serf-setup": ["jsonc-parser", "modern-tar", "msgpackr", "valibot"],
  "serf-demo": ["jsonc-parser", "msgpackr", "valibot"],
  "serf-demo-front-door": ["jsonc-parser", "valibot"],
  "serf-demo-shop": ["jsonc-parser", "msgpackr", "valibot"],
  "serf-command": ["jsonc-parser", "msgpackr", "valibot"],
  "src/services/own/probe.ts": ["jsonc-parser"],
  "src/agent/discovery/discovery.ts": ["@leichtgewicht/ip-codec", "dns-packet"],
  "src/index.ts": ["jsonc-parser", "re2js"],
  "src/agent/index.ts": ["jsonc-parser", "msgpackr", "re2js", "valibot"],
  "src/client/index.ts": ["jsonc-parser", "msgpackr", "valibot"],
  "src/plugins/index.ts": ["jsonc-parser", "valibot"],
  "src/simulator/index.ts": ["re2js", "valibot"],
  "src/testing/index.ts": ["jsonc-parser", "re2js", "valibot"],
};

/** Any bundle may contain these, because it uses only a few lines of them. */
const permittedEverywhere = ["@exodus/bytes"];

/** The libraries of the dashboard's page, which runs in a browser. */
const ofPage = ["anser", "preact", "pretty-ms"];

/** All packages that the build of the command imports. `./serf` installs only these, and their dependencies. */
export const importedByBuild = new Set([
  "esbuild",
  ...ofPage,
  ...permittedEverywhere,
  ...Object.values(permitted).flat(),
]);

/** Throws if an entry point of an esbuild result loads a library that is not in its list. */
export function checkLibraries({ outputs }, bundle) {
  for (const [path, { entryPoint }] of Object.entries(outputs)) {
    if (entryPoint === undefined) continue;
    const name = bundle ?? entryPoint.replace(/^.*src\//, "src/");
    const allowed = [...permittedEverywhere, ...(permitted[name] ?? [])];
    const strays = librariesOf(path, outputs).filter((library) => !allowed.includes(library));
    if (strays.length > 0)
      throw new Error(`${name} contains ${strays.join(", ")}. If it should, add that to scripts/bundled-libraries.mjs`);
  }
}

/** Includes the chunks that the file imports at its start. */
function librariesOf(entry, outputs) {
  const files = new Set([entry]);
  const libraries = new Set();
  for (const file of files) {
    const { imports, inputs } = outputs[file];
    for (const { path, kind, external } of imports) if (kind === "import-statement" && !external) files.add(path);
    for (const [source, { bytesInOutput }] of Object.entries(inputs)) {
      const library = /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(source)?.[1];
      if (library !== undefined && bytesInOutput > 0) libraries.add(library);
    }
  }
  return [...libraries];
}
