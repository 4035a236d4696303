/** The output of `serf plugin check status`. */

import { formatDuration } from "../../../base/go/duration.ts";
import { table } from "../../../base/text/columns.ts";
import { escapeUnprintable } from "../../../base/text/unprintable.ts";
import type { HealthCheck } from "../../../checks/health-check.ts";
import { type CheckStatus, statusOf } from "../../../checks/status.ts";
import type { TaggedCheckOptions } from "./options.ts";
import type { ServiceTag } from "./service-tag.ts";

/** The status of a check, with the tag that it sets, such as "web=up". `tag` is null while the tag is not set. */
type TaggedStatus = CheckStatus & { readonly tag: string | null };

/** Returns the checks as a table and as JSON. */
export function statusReport(
  checks: readonly HealthCheck<TaggedCheckOptions>[],
  tags: readonly ServiceTag[],
  wallClockMs: number,
  nowMs: number,
): { readonly text: string; readonly json: readonly TaggedStatus[] } {
  const json = checks.map((check) => describe(check, tags, nowMs));
  const rows = json.map(({ name, state, since, result, tag, returns_in_seconds: waits }) => {
    const age = since === null ? "" : formatDuration(Math.floor((wallClockMs - Date.parse(since)) / 1000) * 1000);
    const held = waits > 0 ? ` (flapped: back in ${formatDuration(waits * 1000)})` : "";
    return [name, state, age, tag ?? "-", `${result}${held}`];
  });
  const outputs = json.flatMap(({ name, output }) =>
    output === undefined
      ? []
      : ["", `Output of ${name}:`, ...output.split(/\r?\n/).map((line) => `  ${escapeUnprintable(line)}`)],
  );
  return { text: [table([["Check", "State", "For", "Tag", "Last result"], ...rows]), ...outputs].join("\n"), json };
}

function describe(check: HealthCheck<TaggedCheckOptions>, tags: readonly ServiceTag[], nowMs: number): TaggedStatus {
  const tag = tags.find(({ text }) => text === check.options.tag);
  const value = tag?.isUp ? tag.values.up : tag?.isUp === false ? tag.values.down : undefined;
  const waitMs = tag?.isUp === false && tag.areAllUp ? tag.waitMs(nowMs) : 0;
  const owned = tag?.values.key === "role" && tag.values.down === undefined && { role: tag.values.up };
  return { ...statusOf(check, waitMs), ...owned, tag: value === undefined ? null : `${tag?.values.key}=${value}` };
}
