/** Plugins from npm packages, with the real npm and a registry on loopback. */

import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { pack, packPool, startRegistry } from "../../support/agents/plugin-package.ts";
import { loopback } from "../../support/network/loopback.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { whyNoMounts, withMounts } from "../../support/system/mounts.ts";
import { npms, startPackageAgent } from "./package-agent.ts";

const sandbox = useSandbox();

const isNpm9 = (version: string) => /^9\.[0-2]\./.test(version);
const optionalPeer = { peerDependencies: { "serf-ts": "*" }, peerDependenciesMeta: { "serf-ts": { optional: true } } };

describe.each(npms)("packages with npm $version", ({ exists, PATH, version }) => {
  const withNpm = test.skipIf(!exists);

  withNpm("serf-ts can be an optional peer, and the error for a required one says so", async () => {
    const { plugin } = await startPackageAgent(sandbox, PATH);
    expect(await plugin("install", await packPool(sandbox, "1.0.0", "", optionalPeer))).toMatch(/^0 /);
    const required = await packPool(sandbox, "2.0.0", "", { peerDependencies: { "serf-ts": "*" } });
    expect(await plugin("upgrade", "pool", required)).toMatch(isNpm9(version) ? /^1 .*optional peer/ : /^0 /);
  });

  test.skipIf(!npms[1].exists)("a package is upgraded after a change to the other npm", async () => {
    const { crash, plugin, registry } = await startPackageAgent(sandbox, PATH);
    await plugin("install", await packPool(sandbox, "1.0.0", "", optionalPeer));
    await crash({ ...registry.env, PATH: npms.find((other) => other.PATH !== PATH)!.PATH });
    expect(await plugin("upgrade", "pool", await packPool(sandbox, "2.0.0", "", optionalPeer))).toMatch(/^0 /);
  });

  withNpm("an install leaves another plugin its version and the folder of its process", async () => {
    const { crash, folder, plugin, registry, statuses } = await startPackageAgent(sandbox, PATH);
    const script = `while [ -d ${folder} ] && sleep 0.1; do ls >${folder}/seen; done`;
    const code = `await context.processes.start(["sh", "-c", "${script}"], { cwd: import.meta.dirname });`;
    registry.publish(await packPool(sandbox, "1.0.0", code));
    await plugin("install", "serf-ts-plugin-pool");
    registry.publish(await packPool(sandbox, "1.1.0"));
    expect(await plugin("install", "serf-ts-plugin-pool", "-as=twin")).toMatch(/^0 /);
    const packOther = (next: string) =>
      packPool(sandbox, next, "", { name: "serf-ts-plugin-other", dependencies: { "serf-ts-plugin-pool": "^1.1.0" } });
    registry.publish(await packOther("5.0.0"));
    await plugin("install", "serf-ts-plugin-other", "-as=z");
    await plugin("upgrade", "z", await packOther("6.0.0"));
    expect((await statuses()).map((line) => line.split(" ")[1])).toEqual(["1.0.0", "1.0.0", "6.0.0"]);
    expect(readFileSync(`${folder}/packages/node_modules/serf-ts-plugin-pool/package.json`, "utf8")).toContain("1.0.0");
    rmSync(`${folder}/seen`);
    await expect.poll(() => readFileSync(`${folder}/seen`, "utf8")).toContain("index.js");
    const kept = readdirSync(`${folder}/packages.retired`);
    expect(kept).toHaveLength(2);
    await plugin("upgrade", "pool");
    expect(kept.filter((name) => existsSync(`${folder}/packages.retired/${name}`))).toEqual([]);
    await crash();
    await expect.poll(() => existsSync(`${folder}/packages.retired`)).toBe(false);
  });

  /** Starts an agent, and installs a package from the registry for each name. */
  async function startWithPackages(...names: string[]) {
    const agent = await startPackageAgent(sandbox, PATH);
    for (const name of names) {
      agent.registry.publish(await packPool(sandbox, "1.0.0", "", { name: `serf-ts-plugin-${name}` }));
      expect(await agent.plugin("install", `serf-ts-plugin-${name}`, `-as=${name}`)).toMatch(/^0 /);
    }
    const retired = `${agent.folder}/packages.retired`;
    return { ...agent, listKept: () => (existsSync(retired) ? readdirSync(retired) : []) };
  }

  withNpm(
    "an upgrade that changes no package keeps no copy, and one that restores a package is carried out",
    async () => {
      const { folder, listKept, plugin, statuses } = await startWithPackages("one", "two");
      const kept = listKept();
      expect(await plugin("upgrade", "two")).toMatch(/^0 .*The version has not changed/s);
      expect(listKept()).toEqual(kept);
      const installed = `${folder}/packages/node_modules/serf-ts-plugin-two`;
      rmSync(installed, { recursive: true });
      expect(await plugin("upgrade", "two", "serf-ts-plugin-two@1.0.0")).toMatch(/^0 /);
      expect(existsSync(`${installed}/index.js`)).toBe(true);
      expect(await statuses()).toEqual(Array(2).fill(expect.stringContaining("running 1.0.0")));
    },
  );

  withNpm("a plugin that was installed as a dependency before stays when its dependant is removed", async () => {
    const { folder, plugin, registry } = await startPackageAgent(sandbox, PATH);
    registry.publish(await packPool(sandbox, "1.0.0"));
    const dependant = { name: "serf-ts-plugin-other", dependencies: { "serf-ts-plugin-pool": "1.0.0" } };
    await plugin("install", await packPool(sandbox, "1.0.0", "", dependant), "-as=other");
    expect(await plugin("install", "serf-ts-plugin-pool")).toMatch(/^0 /);
    expect(await plugin("remove", "other")).toMatch(/^0 /);
    expect(existsSync(`${folder}/packages/node_modules/serf-ts-plugin-pool/index.js`)).toBe(true);
  });

  withNpm("a kept folder of packages stays until the last plugin that runs from it has stopped", async () => {
    const { listKept, plugin } = await startWithPackages("one", "two", "three");
    // The install of "two" has kept a folder for "one", and that of "three" has kept one for both.
    expect(listKept()).toHaveLength(2);
    await plugin("upgrade", "one");
    expect(listKept()).toHaveLength(1);
    await plugin("upgrade", "two");
    expect(listKept()).toHaveLength(0);
  });

  test.skipIf(!exists || whyNoMounts())(
    "an upgrade that fills the disk fails, and keeps the previous code",
    async () => {
      const [disk, { env }] = [await sandbox.folder(), await startRegistry(sandbox)];
      const host = { exec: withMounts(`mount -t tmpfs -o size=1m,mode=700 none ${disk}`), address: loopback };
      const place = { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
      const args = [`-plugin-dir=${disk}`];
      const agent = await sandbox.startAgent({ kind: "ours", name: "a", args, env: { ...env, PATH }, host, place });
      const packWith = (next: string) =>
        pack(sandbox, { name: "form", version: next }, { "index.js": cjs, "table.txt": "x".repeat(400_000) });
      await askAgent(agent, "plugin", "install", await packWith("1.0.0"));
      const upgrade = await askAgent(agent, "plugin", "upgrade", "form", await packWith("2.0.0"));
      expect(upgrade).toMatchObject({ code: 1, stdout: expect.stringContaining("ENOSPC") });
      expect((await askAgent(agent, "plugin", "info", "form")).stdout).toContain("Version: 1.0.0");
    },
  );

  withNpm("all instances of a package change to a newer or older one, with their options and data", async () => {
    const { folder, list, plugin, statuses } = await startPackageAgent(sandbox, PATH);
    const [first, second] = [await packPool(sandbox, "1.0.0"), await packPool(sandbox, "2.0.0")];
    await plugin("install", first, "word=a");
    await plugin("install", first, "-as=twin", "word=b");
    const file = readFileSync(join(folder, "pool.json"), "utf8");
    expect(await plugin("upgrade", "pool", second)).toMatch(/^0 Now at version 2\.0\.0: pool is running/);
    expect(await statuses()).toEqual(["running 2.0.0 a since 1.0.0", "running 2.0.0 b since 1.0.0"]);
    expect(await plugin("info", "twin")).toContain("Version: 2.0.0");
    await plugin("disable", "twin");
    await plugin("upgrade", "pool", first);
    expect(await list()).toMatchObject([{ version: "1.0.0" }, { version: "1.0.0", state: "disabled" }]);
    expect(readFileSync(join(folder, "pool.json"), "utf8")).toBe(file);
    expect(readdirSync(folder)).toEqual(["data", "packages", "pool.json", "twin.json"]);
  });

  withNpm("if one instance does not start, or the agent dies meanwhile, all run the previous code", async () => {
    const { crash, folder, plugin, statuses } = await startPackageAgent(sandbox, PATH);
    const first = await packPool(sandbox, "1.0.0");
    await plugin("install", first, "word=a");
    await plugin("install", first, "-as=twin", "word=b");
    rmSync(first);
    const previous = ["running 1.0.0 a since 1.0.0", "running 1.0.0 b since 1.0.0"];
    const picky = await packPool(sandbox, "2.0.0", 'if (context.instance === "twin") null.field;');
    expect(await plugin("upgrade", "pool", picky)).toMatch(
      /^1 .*twin: .*null.* \(at \S+pool\/index\.js:6\)\. It keeps/,
    );
    expect(await statuses()).toEqual(previous);
    expect(await plugin("install", picky)).toMatch(/^1 .*already installed.*serf plugin upgrade/);
    const hanging = await packPool(sandbox, "3.0.0", 'appendFileSync(file + ".new", ""); await new Promise(() => {});');
    const cutOff = plugin("upgrade", "pool", hanging);
    await expect.poll(() => existsSync(join(folder, "data/pool/versions.new"))).toBe(true);
    await crash();
    await cutOff;
    await expect.poll(statuses).toEqual(previous);
  });

  withNpm("a package for which npm has installed a real serf-ts is upgraded", async () => {
    const { crash, folder, plugin, registry } = await startPackageAgent(sandbox, PATH);
    registry.publish(await pack(sandbox, { name: "serf-ts", version: "0.8.0", exports: {} }, {}));
    registry.publish(await pack(sandbox, { name: "plain", version: "1.0.0" }, {}));
    const needs = { dependencies: { plain: "1" }, peerDependencies: { "serf-ts": ">=0.8.0" } };
    const words = ["install", "--no-audit", `--prefix=${folder}/packages`, await packPool(sandbox, "1.0.0", "", needs)];
    await promisify(execFile)("npm", words, { env: { ...process.env, ...registry.env } });
    writeFileSync(join(folder, "pool.json"), JSON.stringify({ plugin: "pool", package: "serf-ts-plugin-pool" }));
    await crash();
    expect(await plugin("upgrade", "pool", await packPool(sandbox, "2.0.0", "", needs))).toMatch(/^0 Now at version 2/);
  });

  withNpm("without a source, only a package from a registry is upgraded", async () => {
    const { plugin, registry } = await startPackageAgent(sandbox, PATH);
    await plugin("install", await packPool(sandbox, "1.0.0"));
    registry.publish(await packPool(sandbox, "2.0.0"));
    expect(await plugin("upgrade", "pool")).toMatch(/^1 .*not known to come from a registry/);
    expect(registry.asked).toEqual([]);
    expect(await plugin("upgrade", "pool", "serf-ts-plugin-pool")).toMatch(/^0 Now at version 2\.0\.0/);
    registry.publish(await packPool(sandbox, "3.0.0"));
    expect(await plugin("upgrade", "pool")).toMatch(/^0 Now at version 3\.0\.0.*$/);
    expect(await plugin("upgrade", "pool")).toMatch(/^0 .*has not changed/s);
  });

  withNpm("a version or a range comes from the registry if it is new, and otherwise from the cache", async () => {
    const { plugin, registry } = await startPackageAgent(sandbox, PATH);
    registry.publish(await packPool(sandbox, "1.0.0"));
    await plugin("install", "serf-ts-plugin-pool");
    registry.publish(await packPool(sandbox, "2.0.0"));
    expect(await plugin("upgrade", "pool", "serf-ts-plugin-pool@2.0.0")).toMatch(/^0 Now at version 2/);
    registry.asked.length = 0;
    expect(await plugin("upgrade", "pool", "serf-ts-plugin-pool@1.0.0")).toMatch(/^0 Now at version 1/);
    expect(await plugin("upgrade", "pool", "serf-ts-plugin-pool@2")).toMatch(/^0 Now at version 2/);
    expect(registry.asked).toEqual([]);
  });

  withNpm("a package whose version begins with v is upgraded after the install of another", async () => {
    const { plugin, registry } = await startPackageAgent(sandbox, PATH);
    registry.publish(await packPool(sandbox, "v1.0.0"));
    await plugin("install", "serf-ts-plugin-pool");
    await plugin("install", await pack(sandbox, { name: "form", version: "1.0.0" }, { "index.js": cjs }));
    registry.publish(await packPool(sandbox, "v1.1.0"));
    expect(await plugin("upgrade", "pool")).toMatch(/^0 Now at version v?1\.1/);
  });
});

const declared = '{ name: "form", description: "", options: {}, start: () => ({}) }';
const [esm, cjs] = [`export const plugin = ${declared};`, `exports.plugin = ${declared};`];

describe("the code of a plugin", async () => {
  const { folder, plugin, registry } = await startPackageAgent(sandbox);
  let count = 0;
  const install = (manifest: object, files: Record<string, string>) => {
    const source = join(folder, `source-${++count}`);
    for (const [name, text] of Object.entries({ "package.json": JSON.stringify(manifest), ...files })) {
      mkdirSync(dirname(join(source, name)), { recursive: true });
      writeFileSync(join(source, name), text);
    }
    return plugin("install", source, `-as=form-${count}`);
  };

  test("a failed first installation leaves no package", async () => {
    expect(await plugin("install", await packPool(sandbox, "1.0.0", 'throw new Error("no");'))).toMatch(/^1 .*no \(at/);
    expect(readdirSync(folder).filter((name) => name.startsWith("packages"))).toEqual([]);
  });

  test.skipIf(isNpm9(npms[0].version))(
    "dependencies of every kind are installed, serf-ts comes from the agent, and no script runs",
    async () => {
      for (const name of ["plain", "peer", "optional"])
        registry.publish(
          await pack(sandbox, { name, version: "1.0.0", dependencies: { "serf-ts": "7" } }, { "index.js": "" }),
        );
      const manifest = {
        dependencies: { plain: "1" },
        peerDependencies: { peer: "1", "serf-ts": ">=0.8.0" },
        optionalDependencies: { optional: "1", absent: "1" },
        devDependencies: { tool: "workspace:*" },
        scripts: { postinstall: "exit 1", prepare: "exit 1" },
      };
      const code = `for (const name of ["plain", "peer", "optional"]) await import(name);
      const client = await (await import("serf-ts/client")).connectSerf(await context.agent.rpcAccess());
      await client.members().finally(() => client.close());`;
      expect(await plugin("install", await packPool(sandbox, "1.0.0", code, manifest))).toMatch(/^0 Installed/);
      expect(registry.asked).not.toContain("/serf-ts");
    },
  );

  test.each([
    [{ main: "lib/plugin" }, { "lib/plugin.js": cjs }],
    [{ main: "./lib" }, { "lib/index.js": cjs }],
    [{ main: "missing.js" }, { "index.js": `module.exports = ${declared};` }],
    [{ main: "a.js" }, { "a.js": `exports.__esModule = true; exports.default = ${declared};` }],
    [{ exports: { ".": { types: "./a.d.ts", require: "./a.cjs" } } }, { "a.cjs": `require("serf-ts/client"); ${cjs}` }],
    [{ exports: { ".": [{ import: "./a.mjs" }, "./b.js"] } }, { "a.mjs": `export default ${declared};` }],
    [{ exports: { import: { types: "./a.d.ts", default: "./a.mjs" }, require: "./b.js" } }, { "a.mjs": esm }],
  ])("a package.json with %j is understood", async (manifest, files) => {
    expect(await install(manifest, files)).toMatch(/^0 Installed/);
  });

  test.each([
    ["a syntax error in an imported module", { "index.mjs": 'import "./a.mjs";', "a.mjs": "\nconst = 1;" }, "a.mjs:2"],
    ["an error while it loads", { "index.cjs": '\n\nJSON.parse("{");' }, "index.cjs:3"],
  ])("%s is shown with its file and line", async (_, files, place) => {
    expect(await install({}, files)).toContain(`/${place})`);
  });
});
