/** The output of the action `history`. */

import { parseDuration } from "../../../base/go/duration.ts";
import { escapeUnprintable } from "../../../base/text/unprintable.ts";
import { describeEvent, isMemberEvent, type LogEntry, toSentence } from "../../../dashboard/shared/cluster-event.ts";

/** The most events to print, because the result of a plugin's action is limited in size. */
const entriesMax = 500;

export function historyReport(find: (sinceMs: number) => readonly LogEntry[], words: readonly string[]) {
  const [age = "24h", ...others] = words;
  const ageMs = parseDuration(age);
  if ("problem" in ageMs || others.length > 0) throw new Error("give one duration, such as 12h");
  const found = find(Date.now() - ageMs.value).map(({ event }) => event);
  const newest = found
    .slice(0, entriesMax)
    .reverse()
    .sort((a, b) => a.timeMs - b.timeMs);
  const json = newest.map((event) => ({
    time: new Date(event.timeMs).toISOString().replace(/\.\d+Z$/, "Z"),
    kind: event.kind,
    text: toSentence(describeEvent(event)).trim().slice(0, 1_000),
    ...(event.kind === "run" && { id: event.id, reason: event.reason }),
    ...(isMemberEvent(event) && { checks: event.checks }),
  }));
  const lines = json.map(({ id, text, time }) => escapeUnprintable(`${time}  ${text}${id ? `, ID ${id}` : ""}`));
  if (found.length > entriesMax) lines.unshift(`The dashboard's page has ${found.length - entriesMax} earlier events.`);
  return { json, text: lines.join("\n") || `No events in the last ${age}.` };
}
