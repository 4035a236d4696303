import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const dist = join(import.meta.dirname, "../../../dist");
const readBundle = (name: string) => readFileSync(join(dist, name), "utf8");
const listBundles = () => readdirSync(dist).filter((name) => /^serf[\w-]*\.cjs$/.test(name));

test("a crash prints its error and its stack, after little code", async () => {
  const folder = await sandbox.folder();
  for (const name of listBundles())
    writeFileSync(join(folder, name), readBundle(name).replace(/function runCommandLine\([^)]*\)\{/, "$&plantedBug;"));
  const { stderr } = spawnSync(process.execPath, [join(folder, "serf.cjs")], { encoding: "utf8" });
  expect(stderr.slice(0, 2_000)).toMatch(/plantedBug is not defined\n +at runCommandLine/);
});

test("no bundle has a source map, or a long line that Node would print at a crash", () => {
  expect(listBundles()).toContain("serf-agent.cjs");
  expect(listBundles().filter((name) => /^(.{8000}|\/\/# sourceMappingURL)/m.test(readBundle(name)))).toEqual([]);
});
