/** The Markdown that several generated pages share. */

import { formatDefault, type Option } from "../../src/base/options/options.ts";

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

/** The cell is empty if the option has no default, or if its description has to explain it. */
export function defaultCell(option: Option<unknown>): string {
  const value = formatDefault(option);
  return value === "" ? "" : `\`${value}\``;
}
