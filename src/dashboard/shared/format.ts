import prettyMs from "pretty-ms";

/**
 * Returns a text such as "1,204". It avoids `toLocaleString`, whose locale data would cost the server megabytes of
 * memory.
 */
export function groupDigits(number: number): string {
  return String(number).replace(/\B(?=(\d{3})+$)/g, ",");
}

/** "1 member", "1,204 members" */
export function formatCount(number: number, noun: string): string {
  return `${groupDigits(number)} ${noun}${number === 1 ? "" : "s"}`;
}

/** "0.42 ms", "12.3 ms", "1,204 ms" */
export function formatMilliseconds(ms: number): string {
  const digits = ms < 10 ? 2 : ms < 100 ? 1 : 0;
  return `${ms.toLocaleString("en", { minimumFractionDigits: digits, maximumFractionDigits: digits })} ms`;
}

/**
 * Creates the formatter at its first use. The server imports this module too, and a formatter costs megabytes of
 * memory.
 */
function dateFormat(locale: string, options: Intl.DateTimeFormatOptions): (timeMs: number) => string {
  let formatter: Intl.DateTimeFormat | undefined;
  return (timeMs) => {
    formatter ??= new Intl.DateTimeFormat(locale, options);
    return formatter.format(timeMs);
  };
}

const timeOfDay = dateFormat("sv", { timeStyle: "medium" });
const dayAndTime = dateFormat("en-GB", {
  day: "numeric",
  month: "short",
  hour: "2-digit",
  minute: "2-digit",
});
const dateAndTime = dateFormat("sv", { dateStyle: "short", timeStyle: "medium" });

/** "14:03:59", or "17 Dec, 14:03" if it is not today. */
export function clockTime(timeMs: number, nowMs = Date.now()): string {
  const isToday = new Date(timeMs).toDateString() === new Date(nowMs).toDateString();
  return (isToday ? timeOfDay : dayAndTime)(timeMs);
}

/** "2026-12-17 14:03:59" */
export function fullTime(timeMs: number): string {
  return dateAndTime(timeMs);
}

/** "4s ago", "12m ago" */
export function formatAge(timeMs: number, nowMs = Date.now()): string {
  const passedMs = Math.max(1_000, nowMs - timeMs); // the clock of the server may be ahead
  return `${prettyMs(passedMs, { compact: true })} ago`;
}

/** "45s", "12m 5s", "3h 20m" */
export function formatLength(ms: number): string {
  return prettyMs(ms, { unitCount: 2, secondsDecimalDigits: 0 });
}

/** Begins a sentence with a capital, unless its first word is a name or a URL. */
export function asSentence(text: string): string {
  return /^(the|no|all|it|its) /.test(text) ? capitalize(text) : text;
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Cuts the hashes in a version to seven digits, as git does. */
export function shortVersion(version: string): string {
  return version.replace(/\b([0-9a-f]{7})[0-9a-f]{25,}\b/g, "$1");
}
