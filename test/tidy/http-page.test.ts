import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { renderHttpPage } from "../../scripts/pages/http-page.ts";

test("docs/reference/HTTP.md matches the page generated from the route declarations", () => {
  const page = readFileSync(new URL("../../docs/reference/HTTP.md", import.meta.url), "utf8");
  expect(page, "run: npm run docs").toBe(renderHttpPage());
});
