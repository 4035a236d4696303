import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

test.each(["Dockerfile", "test/engines/programs.ts", "deploy/kubernetes/serf.yaml", "deploy/nomad/serf.nomad.hcl"])(
  "%s names the same version as package.json",
  (path) => {
    const { version } = JSON.parse(read("package.json"));
    const named = read(path).match(/(?<=serf-ts[:-])\d+\.\d+\.\d+(?:-[a-z]+\.\d+)?/g) ?? [];
    expect([...new Set(named)]).toEqual([version]);
  },
);

test("pages leave versions of serf-ts to the changelog and the pages on upgrading", () => {
  const known: { version: string }[] = [
    JSON.parse(read("package.json")),
    ...JSON.parse(read("test/releases/releases.json")),
  ];
  // The file of a plugin's package has the plugin's own version.
  const namesVersion = (line: string) =>
    line
      .replace(/serf-ts-plugin-\S+/g, "")
      .match(/\d+(?:\.\d+)+/g)
      ?.some((number) => known.some(({ version }) => version === number));
  const pages = ["docs", "docs/dev", "docs/guides", "docs/plugins", "docs/reference"]
    .flatMap((folder) => readdirSync(folder).map((name) => `${folder}/${name}`))
    .filter((path) => path.endsWith(".md") && !path.startsWith("docs/UPGRADING"));
  const lines = pages.flatMap((page) =>
    read(page)
      .split("\n")
      .map((line) => `${page}: ${line}`),
  );
  expect(lines.filter(namesVersion)).toEqual([]);
});
