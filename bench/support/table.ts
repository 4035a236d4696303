/** What a benchmark found out: rows of figures, ours beside the reference's, with the bound to hold where there is one. */

export interface Row {
  readonly what: string;
  readonly unit: string;
  /** Undefined where only the others were asked for. */
  readonly ours: number | undefined;
  /** A cluster of both, where there was one. */
  readonly mixed?: number | undefined;
  /** A cluster with one serf-ts agent among HashiCorp's, where there was one. */
  readonly guest?: number | undefined;
  /** Debian's serf, or what else the row compares with; undefined where there is nothing to compare with. */
  readonly reference?: number | undefined;
  /** The bound, and whether `ours` keeps it. */
  readonly aim?: { readonly text: string; readonly met: boolean };
}

export function atMost(ours: number, bound: number, text: string): { readonly text: string; readonly met: boolean } {
  return { text, met: ours <= bound };
}

export function atLeast(ours: number, bound: number, text: string): { readonly text: string; readonly met: boolean } {
  return { text, met: ours >= bound };
}

const columns: readonly { heading: string; cell: (row: Row) => string; isOptional?: true }[] = [
  { heading: "", cell: ({ what }) => what },
  { heading: "serf-ts", cell: ({ ours, unit }) => withUnit(ours, unit) },
  { heading: "both, half and half", cell: ({ mixed, unit }) => withUnit(mixed, unit), isOptional: true },
  { heading: "one serf-ts agent", cell: ({ guest, unit }) => withUnit(guest, unit), isOptional: true },
  { heading: "HashiCorp Serf", cell: ({ reference, unit }) => withUnit(reference, unit) },
  { heading: "aim", cell: ({ aim }) => (aim ? `${aim.text}: ${aim.met ? "yes" : "NO"}` : ""), isOptional: true },
];

/** Leaves out the optional columns that are empty. */
export function formatTable(rows: readonly Row[]): string {
  const shown = columns.filter(({ cell, isOptional }) => !isOptional || rows.some((row) => cell(row) !== ""));
  const all = [shown.map(({ heading }) => heading), ...rows.map((row) => shown.map(({ cell }) => cell(row)))];
  const widths = all[0]!.map((_, column) => Math.max(...all.map((row) => row[column]!.length)));
  const lines = all.map((row) => `| ${row.map((cell, column) => cell.padEnd(widths[column]!)).join(" | ")} |`);
  lines.splice(1, 0, `|${widths.map((width) => "-".repeat(width + 2)).join("|")}|`);
  return lines.join("\n");
}

/** Empty for what was not measured. */
export function withUnit(value: number | undefined, unit: string): string {
  if (value === undefined) return "";
  return value === Number.POSITIVE_INFINITY ? "never" : `${figure(value)} ${unit}`;
}

/** Three significant digits: more would claim a precision that a run on a shared machine does not have. */
function figure(value: number): string {
  if (value >= 1000) return Math.round(Number(value.toPrecision(3))).toLocaleString("en-US");
  return String(Number(value.toPrecision(3)));
}

/** A table of strings, without padding. */
export function markdownTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}
