/** Reads the values that an operator has typed into a form. No I/O. */

/** Splits "web-2, web-3" or "web-2,web-3" into names. A comma in braces belongs to an expression, as in `\d{1,2}`. */
export function splitNames(text: string): readonly string[] {
  return text.split(/\s|,(?![^{]*})/).filter(Boolean);
}

/** Splits "role=web, zone=a" into filters. A comma inside a value, as in `zones=a,b`, stays. */
export function splitTagFilters(text: string): readonly string[] {
  return text.split(/,?(?:\s|$)|,(?=[\w.-]+=)/).filter(Boolean);
}

/** The labels of the fields whose values the server checks, by the name of the query parameter. */
export const fieldLabels = {
  node: "Only these members",
  tag: "Only with tags",
  timeout: "Time limit",
  batch: "Batch",
  pause: "Pause between members",
} as const;
