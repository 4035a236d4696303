import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { applyChanges } from "../releases/changes.ts";

test("a change of a release's test that matches nothing is a problem, unless it is for other releases", () => {
  const folder = mkdtempSync(join(tmpdir(), "release-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "test/interop"), { recursive: true });
  writeFileSync(join(folder, "test/interop/a.ts"), "one two");
  const problems = applyChanges(folder, "1.1.0", [
    [["1.1.0", "2.0.0"], "interop/a.ts", "one", "1"],
    [["2.0.0"], "interop/a.ts", "two", "2"],
    [["1.1.0"], "interop/a.ts", /three/, "3"],
    [["1.1.0"], "interop/b.ts", "one", "1"],
  ]);
  expect(readFileSync(join(folder, "test/interop/a.ts"), "utf8")).toBe("1 two");
  expect(problems).toEqual([
    "Matches nothing in test/interop/a.ts of 1.1.0: /three/",
    "Matches nothing in test/interop/b.ts of 1.1.0: one",
  ]);
});
