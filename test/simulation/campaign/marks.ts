import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** The names of all coverage marks in the source of the core. */
export function listMarks(): string[] {
  return ["memberlist", "serf"].flatMap((layer) => {
    const folder = fileURLToPath(new URL(`../../../src/${layer}`, import.meta.url));
    return readdirSync(folder, { recursive: true, encoding: "utf8" })
      .filter((file) => file.endsWith(".ts"))
      .sort()
      .flatMap((file) => [...readFileSync(join(folder, file), "utf8").matchAll(/\bmark\("([^"]+)"\)/g)])
      .map((match) => match[1]!);
  });
}
