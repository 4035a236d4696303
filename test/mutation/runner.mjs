/**
 * Runs the quick tests of the core for StrykerJS, as one bundle in one process. Its runner for Vitest loads all modules
 * again for each mutant, which takes hours.
 */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";

const testFiles = [
  /^src\/(memberlist|serf|agent\/scripts)\/.*\.test\.ts$/,
  /^test\/simulation\/(join|membership|serf|shared-address|state-merger)[\w-]*\.test\.ts$/,
];
/** The process that runs all tests once tells the others how long each took. */
const timesFile = "test/mutation/times.json";
const slowFiles = /serf-(autoscaled|reach|seed-restart|seeds)\./;
/** A mutant gets the quickest tests that reach it, for this long. So the whole suite would score at least as well. */
const mutantMsMax = 3_000;

class InProcessRunner {
  /** The tests that have noticed the last mutants. They are likely to notice their neighbours too. */
  killers = [];

  capabilities() {
    return { reloadEnvironment: false };
  }

  async init() {
    const files = ["src", "test/simulation"]
      .flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => `${folder}/${name}`))
      .filter((path) => testFiles.some((pattern) => pattern.test(path)) && !slowFiles.test(path));
    const imports = ["test/support/runner/fixed-seed.ts", ...files.sort()].map((path) => `import "./${path}";`);
    const outfile = `test/mutation/tests-${process.pid}.mjs`;
    await build({
      stdin: { contents: `${imports.join("\n")} export { tests, vi } from "vitest";`, resolveDir: "." },
      plugins: [{ name: "collector", setup: useCollector }],
      absWorkingDir: process.cwd(),
      packages: "external",
      format: "esm",
      platform: "node",
      bundle: true,
      ignoreAnnotations: true,
      outfile,
    });
    globalThis.__stryker__ = {};
    ({ tests: this.tests, vi: this.vi } = await import(pathToFileURL(outfile)));
  }

  async dryRun() {
    const results = [];
    for (const { id, name, run } of this.tests) {
      globalThis.__stryker__.currentTestId = id;
      const startMs = performance.now();
      const failureMessage = await this.attempt(run);
      results.push({
        id,
        name,
        failureMessage,
        status: failureMessage ? 1 : 0,
        timeSpentMs: performance.now() - startMs,
      });
    }
    writeFileSync(timesFile, JSON.stringify(results.map(({ timeSpentMs }) => timeSpentMs)));
    return { status: "complete", tests: results, mutantCoverage: globalThis.__stryker__.mutantCoverage };
  }

  async mutantRun({ activeMutant, hitLimit, testFilter }) {
    const state = Object.assign(globalThis.__stryker__, { activeMutant: activeMutant.id, hitCount: 0, hitLimit });
    const chosen = this.choose(testFilter);
    for (const [index, id] of chosen.entries()) {
      const failureMessage = await this.attempt(this.tests[id].run);
      if (state.hitCount > hitLimit) return { status: "timeout", reason: "an endless loop" };
      if (failureMessage === undefined) continue;
      this.killers = [id, ...this.killers.filter((one) => one !== id)].slice(0, 10);
      return { status: "killed", killedBy: [id], failureMessage, nrOfTests: index + 1 };
    }
    return { status: "survived", nrOfTests: chosen.length };
  }

  choose(ids) {
    this.timesMs ??= JSON.parse(readFileSync(timesFile, "utf8"));
    let totalMs = 0;
    const fits = (id, index) => {
      totalMs += this.timesMs[id];
      return index === 0 || totalMs <= mutantMsMax;
    };
    const quickest = ids.toSorted((a, b) => this.timesMs[a] - this.timesMs[b]).filter(fits);
    return [...new Set([...this.killers.filter((id) => quickest.includes(id)), ...quickest])];
  }

  async attempt(run) {
    try {
      await run();
      return undefined;
    } catch (error) {
      return String(error).slice(0, 200);
    } finally {
      this.vi.restoreAllMocks();
    }
  }
}

function useCollector(bundle) {
  bundle.onResolve({ filter: /^vitest$/ }, ({ importer }) =>
    importer.endsWith("collector.mjs") ? { external: true } : { path: resolve("test/mutation/collector.mjs") },
  );
}

export const strykerPlugins = [{ kind: "TestRunner", name: "in-process", injectableClass: InProcessRunner }];
