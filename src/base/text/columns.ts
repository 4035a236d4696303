/** Pads each field to the width of its column, except the last one of a row. */
export function padColumns(rows: readonly (readonly string[])[]): readonly (readonly string[])[] {
  const widths: number[] = [];
  for (const row of rows) {
    for (let i = 0; i < row.length; i++) widths[i] = Math.max(widths[i] ?? 0, countCodePoints(row[i]!));
  }
  return rows.map((row) => row.map((field, i) => (i === row.length - 1 ? field : padField(field, widths[i]!))));
}

/** Pads by code points instead of UTF-16 units. */
function padField(field: string, width: number): string {
  return field + " ".repeat(width - countCodePoints(field));
}

/** Splits only strings with surrogate pairs, because splitting every field of a long table is slow. */
function countCodePoints(text: string): number {
  return /[\ud800-\udbff]/.test(text) ? [...text].length : text.length;
}

/** Aligns rows in columns that are two spaces apart. */
export function table(rows: readonly (readonly string[])[]): string {
  return padColumns(rows)
    .map((row) => row.join("  ").trimEnd())
    .join("\n");
}
