import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";

const manual = ["docs", "docs/guides", "docs/reference", "docs/dev", "docs/plugins"];
const folders = [".", ...manual, "test", "examples", ...listFolders("examples")];
const pages = [...folders.flatMap(listPages), "docs/api/README.md"];

test.each(pages)("%s links only to files and headings that exist", (page) => {
  const isBroken = ({ path, anchor }: Link) =>
    !existsSync(path) || (anchor !== undefined && !anchorsOf(path).includes(anchor));
  expect(linksOf(page).filter(isBroken)).toEqual([]);
});

test("the index of the manual links to every page", () => {
  const linked = ["docs/README.md", ...linksOf("docs/README.md").map(({ path }) => path)];
  expect(manual.flatMap(listPages).filter((page) => !linked.includes(page))).toEqual([]);
});

interface Link {
  readonly path: string;
  readonly anchor: string | undefined;
}

function proseOf(page: string): string {
  return readFileSync(page, "utf8").replace(/^```.*?^```/gms, "");
}

function linksOf(page: string): Link[] {
  return [...proseOf(page).matchAll(/\]\(([^)#\s]*)(?:#([^)]*))?\)/g)].flatMap(([, target = "", anchor]) =>
    /^[a-z]+:/.test(target) ? [] : { path: target === "" ? page : join(dirname(page), target), anchor },
  );
}

/** As GitHub derives them from headings. */
function anchorsOf(page: string): string[] {
  return [...proseOf(page).matchAll(/^#+ (.*)/gm)].map(([, title = ""]) =>
    title
      .toLowerCase()
      .replace(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}

function listFolders(parent: string): readonly string[] {
  const entries = readdirSync(parent, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return entries.map(({ name }) => join(parent, name));
}

function listPages(folder: string): readonly string[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith(".md"))
    .map((name) => join(folder, name));
}
