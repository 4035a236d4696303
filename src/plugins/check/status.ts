/** The output of `serf plugin check status`. */

import { formatDuration } from "../../base/duration.ts";
import type { HealthCheck } from "./health-check.ts";
import type { ServiceTag } from "./service-tag.ts";

/** One check in the JSON output. */
export interface CheckStatus {
  readonly name: string;
  readonly state: string;
  /** ISO 8601, UTC. */
  readonly since: string | null;
  readonly result: string;
  /** When the last check began. Null if it has failed. */
  readonly passed_at: string | null;
  /** For example "web=up". Null while the tag is not set. */
  readonly tag: string | null;
  /** How long a service that flapped stays down although its checks pass. 0 if it does not wait. */
  readonly returns_in_seconds: number;
}

/** Returns the checks as a table and as JSON. */
export function statusReport(
  checks: readonly HealthCheck[],
  tags: readonly ServiceTag[],
  wallClockMs: number,
  nowMs: number,
): { readonly text: string; readonly json: readonly CheckStatus[] } {
  const json = checks.map((check) => describe(check, tags, nowMs));
  const rows = json.map(({ name, state, since, result, tag, returns_in_seconds: waits }) => {
    const age = since === null ? "" : formatDuration(Math.floor((wallClockMs - Date.parse(since)) / 1000) * 1000);
    const held = waits > 0 ? ` (flapped: back in ${formatDuration(waits * 1000)})` : "";
    return [name, state, age, tag ?? "-", `${result}${held}`];
  });
  return { text: table([["Check", "State", "For", "Tag", "Last result"], ...rows]), json };
}

function describe(check: HealthCheck, tags: readonly ServiceTag[], nowMs: number): CheckStatus {
  const { name, state, sinceMs, passedMs, result, options } = check;
  const tag = tags.find(({ text }) => text === options.tag);
  const value = tag?.isUp ? tag.values.up : tag?.isUp === false ? tag.values.down : undefined;
  const waitMs = tag?.isUp === false && tag.areAllUp ? tag.waitMs(nowMs) : 0;
  return {
    name,
    state: state ?? "unknown",
    since: state === undefined ? null : new Date(sinceMs).toISOString(),
    result,
    passed_at: passedMs === undefined ? null : new Date(passedMs).toISOString(),
    tag: value === undefined ? null : `${tag?.values.key}=${value}`,
    returns_in_seconds: Math.ceil(waitMs / 1000),
  };
}

function table(rows: readonly (readonly string[])[]): string {
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map((row) => row[column]!.length)));
  return rows
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column]!))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}
