import { existsSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const root = new URL("../../", import.meta.url);

test("every test that test/CONFORMANCE.md names exists in the file it names", () => {
  const rows = [...textOf("test/CONFORMANCE.md").matchAll(/^\| .*\| `(\S+)` \| (.+) \|$/gm)];
  expect(rows.length).toBeGreaterThan(0);
  const missing = rows.filter(([, path = "", title = ""]) => !textOf(path).includes(`"${title}"`));
  expect(missing.map(([row]) => row)).toEqual([]);
});

function textOf(path: string): string {
  const file = new URL(path, root);
  return existsSync(file) ? readFileSync(file, "utf8") : "";
}
