import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { applyChanges, between } from "../releases/changes.ts";

test("a change of a release's test that matches nothing is a problem, unless it is for other releases", () => {
  const folder = mkdtempSync(join(tmpdir(), "release-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "test/e2e"), { recursive: true });
  writeFileSync(join(folder, "test/e2e/a.ts"), "one two");
  const problems = applyChanges(folder, "0.2.0", [
    [between("0.1.0", "0.2.0"), "interop/a.ts", "one", "1"],
    [between("0.3.0", "0.4.0"), "interop/a.ts", "two", "2"],
    [["0.2.0"], "interop/a.ts", /three/, "3"],
    [["0.2.0"], "interop/b.ts", "one", "1"],
  ]);
  expect(readFileSync(join(folder, "test/e2e/a.ts"), "utf8")).toBe("1 two");
  expect(problems).toEqual([
    "Matches nothing in test/interop/a.ts of 0.2.0: /three/",
    "Matches nothing in test/interop/b.ts of 0.2.0: one",
  ]);
});
