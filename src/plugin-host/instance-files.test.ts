import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { InstanceConfig } from "./instance-config.ts";
import { InstanceFiles } from "./instance-files.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "serf-ts-instances-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

const sample = '{\n  "plugin": "hosts",\n  "options": {"domain": "zürich"}\n}\n';
const config = { plugin: "hosts", origin: { kind: "built-in" }, enabled: true, options: { domain: "zürich" } };

const filesIn = (home: string, ...first: string[]) => new InstanceFiles({ all: [...first, home], home });

function write(name: string, content: string | Uint8Array): void {
  writeFileSync(join(folder, name), content);
}

test("plugin instance files are read as UTF-8 or UTF-16, with a BOM or CRLF line endings", () => {
  write("a.json", sample);
  write("b.json", `\ufeff${sample.replaceAll("\n", "\r\n")}`);
  write("c.json", Buffer.from(`\ufeff${sample}`, "utf16le"));
  write(".#a.json", "");
  write("._a.json", "\0\x05");
  expect(filesIn(folder).read()).toEqual({
    configs: ["a", "b", "c"].map((name) => ({ name, ...config })),
    broken: [],
  });
});

test("invalid plugin instance files are reported with the cause", () => {
  write("a.json", Buffer.from(sample, "latin1"));
  write("b.json", '{\n  "plugin": "hosts",\n}');
  write("c.json", '{"plugin": "hosts"\0\0\0');
  symlinkSync("/nowhere", join(folder, "d.json"));
  const { configs, broken } = filesIn(folder).read();
  expect(configs).toEqual([]);
  const problems = broken.map(({ name, problem }) => problem.replaceAll(`${join(folder, name)}.json`, name));
  expect(problems).toEqual([
    "a: the text is not UTF-8, or is damaged. Save the file as UTF-8",
    'b: not JSON at line 3, column 1: unexpected "}"',
    "c: the text is not UTF-8, or is damaged. Save the file as UTF-8",
    "d: open d: no such file or directory",
  ]);
});

test("a saved plugin instance is read back unchanged", () => {
  const files = filesIn(join(folder, "new"));
  const instance: InstanceConfig = { name: "web", ...config, origin: { kind: "package", package: "x" } };
  files.write(instance);
  expect(files.read()).toEqual({ configs: [instance], broken: [] });
});

test("new plugin instances are saved in the data directory, and those beside the configuration stay there", () => {
  const state = join(folder, "state");
  write("old.json", sample);
  mkdirSync(join(folder, "data/old"), { recursive: true });
  const files = filesIn(state, folder);
  const [added, changed] = ["new", "old"].map((name) => ({ ...config, name, enabled: false }) as InstanceConfig);
  files.write(added!);
  files.write(changed!);
  expect(files.read().configs).toEqual([added, changed]);
  expect([state, folder].map((one) => filesIn(one).read().configs)).toEqual([[added], [changed]]);
  expect([files.dataFolder("new"), files.packagesFolder("new")]).toEqual([`${state}/data/new`, `${state}/packages`]);
  expect([files.dataFolder("old"), files.packagesFolder("old")]).toEqual([`${folder}/data/old`, `${folder}/packages`]);
});

test("an instance file beside the configuration overrides an installed one, and removal deletes both", () => {
  const files = filesIn(join(folder, "state"), folder);
  files.write({ ...config, name: "a", enabled: false } as InstanceConfig);
  write("a.json", sample);
  expect(files.read().configs).toEqual([{ ...config, name: "a" }]);
  files.remove("a");
  expect(files.read().configs).toEqual([]);
});
