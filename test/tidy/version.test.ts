import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

test.each([
  "Dockerfile",
  "test/engines/programs.ts",
  "docs/guides/INSTALL.md",
  "deploy/kubernetes/serf.yaml",
  "deploy/nomad/serf.nomad.hcl",
])("%s names the same version as package.json", (path) => {
  const { version } = JSON.parse(read("package.json"));
  const named = read(path).match(/(?<=serf-ts[:-])\d+\.\d+\.\d+(?:-[a-z]+\.\d+)?/g) ?? [];
  expect([...new Set(named)]).toEqual([version]);
});
