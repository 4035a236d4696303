/** The page that explains every allowed difference. */

import { readFileSync } from "node:fs";

const page = readFileSync(new URL("../../../docs/reference/DIFFERENCES.md", import.meta.url), "utf8");

/** The first cell of each row of its tables, and each item of its list. */
export const documentedDifferences: ReadonlySet<string> = new Set(
  [...page.matchAll(/^\| (.+?) \| .*\|$|^- (.+)/gm)].map(([, cell, item = ""]) => cell ?? item),
);
