import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { explainFileFailure } from "./file-failure.ts";

test.each<[doing: "read" | "write", path: string, told: string]>([
  ["read", "/nowhere/plan.json", "Cannot read /nowhere/plan.json: no such file"],
  ["read", "/", "Cannot read /: it is a directory"],
  ["read", "/dev/null/plan.json", "Cannot read /dev/null/plan.json: not a directory"],
  ["write", "/nowhere/page.html", "Cannot write /nowhere/page.html: no such directory"],
])("a failure to %s %s is explained in plain words", (doing, path, told) => {
  let problem = "";
  try {
    if (doing === "read") readFileSync(path);
    else writeFileSync(path, "");
  } catch (error) {
    problem = explainFileFailure(doing, path, error as NodeJS.ErrnoException);
  }
  expect(problem).toBe(told);
});
