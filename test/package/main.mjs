// Checks the package as it would be published:
// - packs it, and runs publint and arethetypeswrong on the tarball
// - checks its files, their sizes and the links between them
// - installs it in an empty project, and imports and requires every export
// - type-checks a sample program, and checks that editors explain each option
// - runs tests with it under jest
// - installs it globally under a temporary prefix, and runs an agent
// - packs a fresh clone, which writes the API pages and fails if something public has no docstring
// - starts `./serf` in a fresh clone, which must build with few packages
// `--all` also tests installations from git and folders, by npm, pnpm and yarn, and on other versions of Node. That
// takes minutes, see check-installs.mjs.

import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { undocumentedOptions } from "../../scripts/api-pages/editor-view.mjs";
import { checkFirstStart } from "./first-start.mjs";
import { checkInstalls } from "./installs.mjs";
import { checkJest } from "./jest.mjs";

const root = join(dirname(fileURLToPath(import.meta.url)), "../..");
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const folder = mkdtempSync(join(tmpdir(), "serf-ts-package-"));
const shell = { cwd: root, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] };

const expectedFiles =
  /^(dist\/(?!.*\.tmp\.).*\.(js|cjs|d\.c?ts)|dist\/man\/[\w.-]+\.[15]|dist\/THIRD-PARTY-LICENSES\.txt|docs\/.*\.(md|svg|png)|Dockerfile|README\.md|CHANGELOG\.md|CONTRIBUTING\.md|LICENSE|package\.json)$/;

/** A sample program that uses each entry point as its documentation shows. */
const sampleProgram = `
import { createLogger, createNodeHost, createSerf, defineCall, defineEvent, defineQuery } from "serf-ts";
import { createAgent } from "serf-ts/agent";
import { connectSerf } from "serf-ts/client";
import { Memberlist } from "serf-ts/memberlist";
import { createPluginBench, definePlugin, integer } from "serf-ts/plugins";
import { SimulatedNetwork } from "serf-ts/simulator";
import { createFakeNode, createTestCluster } from "serf-ts/testing";

const node = await createSerf({ nodeName: "a", logger: createLogger("INFO", (level, line) => console.log(level, line)) });
node.on("member-failed", ({ members }) => console.log(members.map(({ name }) => name)));
node.on("user", ({ name, payload }) => console.log(name, payload.length));
for await (const event of node.events()) if (event.kind === "user") console.log(event.lamportTime);

const host = await createNodeHost({ bindAddress: "127.0.0.1", bindPort: 0 });
new Memberlist({ nodeName: "a" }, host).join(["10.0.0.5"], ({ joined }) => console.log(joined));
new Memberlist({ nodeName: "b" }, new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" })).start();

const agent = await createAgent({ rpcAddress: "127.0.0.1:0" });
agent.on("user", (event) => console.log(event.kind));
const client = await connectSerf({ address: agent.rpcAddress });
for await (const event of client.events()) if (event.kind === "user") console.log(event.payload.length);

for (const one of [node, agent, client]) {
  defineEvent<string>("said").on(one, (text) => console.log(text.length));
  defineQuery<string, number>("length").answer(one, (text) => text.length);
}
console.log((await defineCall<number, string>("name").call(node.service("users"), 7, { key: "7" })).length);

export const { send, on } = defineEvent<string>("said");
export const { serve, call, callMember } = defineCall<number, string>("name");
export const { ask, answer } = defineQuery<string, number>("length");
export const { join, once, ended } = node;
export const { clock, transport } = host;
export const { serf, plugins } = agent;

const plugin = definePlugin({
  name: "counter",
  description: "Counts members",
  options: { least: { type: integer(1, 10), default: 2, doc: "How many there should be." } },
  start({ members, options, setProblem }) {
    members.onChange(() => setProblem(members.list().length < options.least ? "too few" : undefined));
    return {};
  },
});
const bench = await createPluginBench(plugin, { options: { least: 3 } }).start();
bench.setMember({ name: "web-1", tags: { role: "web" } });
console.log(bench.problem);

const cluster = await createTestCluster({ nodes: 2 });
await cluster.nodes[1].leave();
createFakeNode({ members: [{ name: "b" }] }).setMember({ name: "b", status: "failed" });
`;

try {
  const [packed] = JSON.parse(
    execFileSync("npm", ["pack", "--json", "--ignore-scripts", "--pack-destination", folder], shell),
  );
  const tarball = join(folder, packed.filename);
  checkFiles(packed.files);

  execFileSync("npx", ["--no-install", "publint", "run", tarball, "--strict"], { ...shell, stdio: "inherit" });
  execFileSync("npx", ["--no-install", "attw", tarball, "--profile", "esm-only", "--no-emoji"], {
    ...shell,
    stdio: "inherit",
  });

  writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "sample", private: true, type: "module" }));
  installQuietly(tarball);
  for (const name of Object.keys(manifest.exports)) {
    if (name.endsWith(".json") || name.endsWith("*")) continue;
    const specifier = JSON.stringify(name.replace(/^\./, manifest.name));
    const count = `import { createRequire } from "node:module";
      const required = createRequire(import.meta.url)(${specifier});
      const imported = Object.entries(await import(${specifier}));
      console.log(imported.every(([name, value]) => required[name] === value) ? imported.length : 0);`;
    const exported = Number(
      execFileSync(process.execPath, ["--input-type=module", "-e", count], { ...shell, cwd: folder }),
    );
    if (!(exported > 0)) throw new Error(`${specifier} exports nothing, or other values to require() than to import`);
    console.log(`${specifier}: ${exported} exports`);
  }
  writeFileSync(join(folder, "sample.ts"), sampleProgram);
  const typeRoots = join(root, "node_modules/@types");
  const options = [
    "--noEmit",
    "--declaration",
    "--strict",
    "--exactOptionalPropertyTypes",
    "--module",
    "nodenext",
    "--target",
    "es2025",
  ];
  const tsc = [join(root, "node_modules/typescript/bin/tsc"), ...options, "--types", "node", "--typeRoots", typeRoots];
  execFileSync(process.execPath, [...tsc, "sample.ts"], { ...shell, cwd: folder, stdio: "inherit" });
  const undocumented = undocumentedOptions(folder);
  if (undocumented.length > 0) throw new Error(`an editor shows no explanation of ${undocumented.join(", ")}`);
  console.log(`${packed.entryCount} files, ${Math.round(packed.size / 1024)} KiB packed`);
  checkJest(folder);
  await checkGlobalInstall(tarball);
  checkFreshClone();
  await checkFirstStart(join(folder, "first-start"));
  if (process.argv.includes("--all")) checkInstalls(tarball);
} finally {
  rmSync(folder, { recursive: true, force: true });
}

function checkFiles(files) {
  const paths = files.map((file) => file.path);
  const isSource = (path) => /^(examples|deploy)\/(?!.*\b(node_modules|dist)\/)/.test(path);
  const strays = paths.filter((path) => !isSource(path) && (!expectedFiles.test(path) || path.includes(".test.")));
  if (strays.length > 0) throw new Error(`files that do not belong in the package: ${strays.join(", ")}`);

  const has = (place) => paths.some((path) => path === place || path.startsWith(join(place, "/")));
  // The pages for contributors are about the clone.
  for (const page of paths.filter((path) => path.endsWith(".md") && !/^(docs\/dev\/|CONTRIBUTING)/.test(path))) {
    const text = readFileSync(join(root, page), "utf8").replace(/^```.*?^```/gms, "");
    const targets = [...text.matchAll(/\]\(([^)#\s]+)(?:#[^)]*)?\)/g)].map(([, target]) => target);
    const dead = targets.filter((target) => !/^[a-z]+:/.test(target) && !has(join(dirname(page), target)));
    if (dead.length > 0) throw new Error(`${page} links to what the package does not have: ${dead.join(", ")}`);
  }
}

/** Checks that npm installs only this package and prints no warnings. */
function installQuietly(tarball) {
  const install = ["install", "--no-audit", "--no-fund", tarball];
  const { status, stdout, stderr } = spawnSync("npm", install, { cwd: folder, encoding: "utf8" });
  // npm 11 warns about the script `prepare` of a tarball, which it does not run. It does not warn for packages from the
  // registry.
  const warnings = stderr.replaceAll(/^npm warn install-scripts.*\n/gm, "");
  if (status !== 0 || /\bwarn/i.test(warnings)) throw new Error(`npm install: ${stdout}${stderr}`);
  const scripts = ["preinstall", "install", "postinstall"].filter((name) => name in manifest.scripts);
  if (scripts.length > 0) throw new Error(`the package runs scripts when it is installed: ${scripts.join(", ")}`);
  const installed = readdirSync(join(folder, "node_modules")).filter((name) => !name.startsWith("."));
  if (installed.join() !== manifest.name) throw new Error(`npm installed ${installed.join(", ")}`);
}

/**
 * Checks that npm can build the package from git by its script `prepare`. Uses the packages that are installed already.
 */
function checkFreshClone() {
  const clone = join(folder, "clone");
  execFileSync("git", ["clone", "--quiet", "--depth=1", `file://${root}`, clone], shell);
  symlinkSync(join(root, "node_modules"), join(clone, "node_modules"));
  const [{ files }] = JSON.parse(execFileSync("npm", ["pack", "--json"], { ...shell, cwd: clone }));
  for (const path of ["dist/index.js", "dist/index.d.ts", "dist/serf.cjs", "docs/api/serf-ts.md"]) {
    if (!files.some((file) => file.path === path)) throw new Error(`a package from a fresh clone has no ${path}`);
  }
  console.log("a fresh clone packs what it builds");
}

/**
 * Installs the package globally, as operators do. Checks the command, its manual pages, and an agent that starts,
 * answers and leaves.
 */
async function checkGlobalInstall(tarball) {
  const prefix = join(folder, "global");
  const place = { ...shell, cwd: folder, env: { PATH: `${join(prefix, "bin")}:${process.env.PATH}`, HOME: folder } };
  execFileSync("npm", ["install", "--global", "--prefix", prefix, "--no-audit", "--no-fund", tarball], {
    ...shell,
    cwd: folder,
  });
  const [version] = execFileSync("serf", ["version"], place).split("\n");
  if (version !== manifest.version) throw new Error(`serf version says ${version}, package.json ${manifest.version}`);
  for (const page of ["man1/serf.1", "man1/serf-agent.1", "man5/serf.json.5"]) {
    if (!existsSync(join(prefix, "share/man", page))) throw new Error(`npm did not install ${page}`);
  }

  const address = `unix://${join(folder, "serf.sock")}`;
  const agent = spawn("serf", ["agent", "-node=sample", "-bind=127.0.0.1:0", `-rpc-addr=${address}`], {
    ...place,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = once(agent, "close");
  try {
    await untilPrinted(agent, "Serf agent running!");
    const { members } = JSON.parse(execFileSync("serf", ["members", "-format=json", `-rpc-addr=${address}`], place));
    execFileSync("serf", ["leave", `-rpc-addr=${address}`], place);
    const [exitCode] = await ended;
    if (members.length !== 1 || members[0].status !== "alive" || exitCode !== 0)
      throw new Error(`an agent of the installed package: ${JSON.stringify(members)}, exit code ${exitCode}`);
  } finally {
    agent.kill("SIGKILL");
  }
  const demo = spawn("serf", ["demo"], { ...place, stdio: ["ignore", "pipe", "inherit"] });
  const demoEnded = once(demo, "close");
  await untilPrinted(demo, "All three serve the shop");
  demo.kill("SIGINT");
  const [demoCode] = await demoEnded;
  if (demoCode !== 0) throw new Error(`the demo of the installed package has ended with ${demoCode}`);
  console.log(`serf ${version}, installed globally: an agent ran, answered and left, and the demo served`);
}

async function untilPrinted(command, text) {
  const deadline = setTimeout(() => command.kill("SIGKILL"), 60_000);
  let output = "";
  for await (const chunk of command.stdout.setEncoding("utf8").iterator({ destroyOnReturn: false })) {
    output += chunk;
    if (!output.includes(text)) continue;
    clearTimeout(deadline);
    command.stdout.resume();
    return;
  }
  throw new Error(`the installed command did not print "${text}" in time:\n${output}`);
}
