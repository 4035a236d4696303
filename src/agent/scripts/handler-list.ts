/** Splits SERF_EVENT_HANDLERS. Line feeds always separate handlers. Commas also occur in filters and scripts. */

import { parseEventFilters } from "./event-filter.ts";

/** Each comma that is neither quoted nor escaped for the shell, and what has to be skipped to find it. */
const commas = /\\.|'[^']*'|"(?:\\.|[^"\\])*"|,/g;

/** In a text of one line, a comma separates if it follows a script without arguments, or if `filters=` follows it. */
export function splitHandlers(text: string): readonly string[] {
  const parts = text.includes("\n") || /^\s*\{\s*"/.test(text) ? text.split("\n") : splitAtCommas(text);
  return parts.map((part) => part.trim()).filter((part) => part !== "");
}

function splitAtCommas(line: string): readonly string[] {
  const handlers: string[] = [];
  let start = 0;
  for (const { 0: found, index } of line.matchAll(commas)) {
    if (found !== "," || !separates(line.slice(start, index).trim(), line.slice(index + 1).trimStart())) continue;
    handlers.push(line.slice(start, index));
    start = index + 1;
  }
  return [...handlers, line.slice(start)];
}

function separates(before: string, after: string): boolean {
  if (!before.includes("=") && areFilters(before)) return false;
  const script = before.slice(before.indexOf("=") + 1);
  if (/^[\w./~$-]*$/.test(script)) return true;
  // An argument such as "role=web,user=bob".
  if (/\s\w+=\S*$/.test(script) && /^(user|query)=/.test(after)) return false;
  return areFilters(/^([^=]*)=/.exec(after)?.[1] ?? "");
}

function areFilters(text: string): boolean {
  return text !== "" && !("kind" in parseEventFilters(text, { runs: true }));
}
