/** Texts of HashiCorp Serf that operators and scripts search for. */

import type { KeyOperation } from "../base/cluster/key-report.ts";
import { messageOf } from "../base/errors.ts";
import { plural } from "../base/text/plural.ts";
import { escapeUnprintable } from "../base/text/unprintable.ts";
import type { JoinResult } from "../memberlist/sync/joiner.ts";
import type { QueryEvent, SerfEvent } from "../serf/events/events.ts";

/** Returns the event's description in log lines. */
export function describeEvent(event: SerfEvent): string {
  switch (event.kind) {
    case "user":
      return `user-event: ${event.name}`;
    case "query":
      return `query: ${event.name}`;
    default:
      return event.kind;
  }
}

/** Names of key operations in log lines. */
export const keyOperationNames: Readonly<Record<KeyOperation, string>> = {
  install: "key installation",
  use: "primary key change",
  remove: "key removal",
  list: "key listing",
};

/**
 * Returns HashiCorp Serf's message for a failed join, including its line breaks. The message is empty if the agent
 * reached a member or itself. The first agent of a cluster is often given its own address, and that is not an error.
 */
export function joinErrorText(outcome: JoinResult): string {
  const { joined, reachedSelf, failures } = outcome;
  if (joined > 0 || reachedSelf || failures.length === 0) return "";
  // A reason may contain text from another member.
  const points = failures.map(({ reason }) => `\n\t* ${escapeUnprintable(reason)}`).join("");
  return `${plural(failures.length, "error")} occurred:${points}\n\n`;
}

/** Returns the message of `joinErrorText` on one line, for the log. */
export function joinErrorLine(outcome: JoinResult): string {
  return joinErrorText(outcome).replaceAll("\n\t", " ").trimEnd();
}

/** Answers a query. As in HashiCorp Serf, the error message says "key query" for every kind of query. */
export function respondTo(query: QueryEvent, payload: Uint8Array): void {
  try {
    query.respond(payload);
  } catch (error) {
    throw new Error(`failed to respond to key query: ${messageOf(error)}`, { cause: error });
  }
}
