/** Shows the new content of a file and its changes, without writing it. */

import { readFile } from "node:fs/promises";
import { createTwoFilesPatch } from "diff";

/** The time limit of a diff. For two entirely different files, its time grows with the product of their lengths. */
const compareMsMax = 2_000;

/** The declaration of the action `render`. */
export const previewAction = { usage: "", doc: "Prints the files without writing them.", open: true } as const;

/** Returns the new content and the difference, each below a heading. */
export async function previewFile(destination: string, content: string): Promise<string> {
  const current = await readFile(destination, "utf8").catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw error;
  });
  const heading = (what: string): string => `==> ${destination} ${what}\n`;
  if (current === undefined) return `${heading("would be new")}${content}`;
  if (current === content) return `${heading("would stay as it is")}${content}`;
  return `${heading("would become")}${endLine(content)}${heading("would change by")}${difference(destination, current, content)}`;
}

function difference(path: string, before: string, after: string): string {
  const patch = createTwoFilesPatch(path, path, before, after, "now", "rendered", {
    context: 3,
    timeout: compareMsMax,
  });
  // Remove the first lines, which repeat the name of the file.
  return patch === undefined ? "(too different to compare)\n" : patch.slice(patch.indexOf("\n--- ") + 1);
}

function endLine(text: string): string {
  return text === "" || text.endsWith("\n") ? text : `${text}\n`;
}
