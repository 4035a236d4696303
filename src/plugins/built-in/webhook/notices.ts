/** Renders an event as JSON or as text for a chat. */

import { isUtf8 } from "node:buffer";
import prettyMs from "pretty-ms";
import type { PluginMember, PluginMemberEvent, PluginQueryResult, PluginUserEvent } from "../../plugin.ts";
import { oneLine } from "../../text/plain-text.ts";
import type { OutageNotice } from "./alerts.ts";

/** An event of the cluster. */
export type Notice =
  | OutageNotice
  | { readonly kind: "test"; readonly node: string }
  | { readonly kind: PluginMemberEvent; readonly members: readonly PluginMember[] }
  | { readonly kind: "user"; readonly name: string; readonly event: PluginUserEvent }
  | { readonly kind: "query"; readonly name: string; readonly payload: Uint8Array; readonly result: PluginQueryResult };

/** When and where the event was observed. */
export interface PostOrigin {
  /** The id of the post. It is the same for every attempt, so that a receiver can detect duplicates. */
  readonly id: string;
  /** ISO 8601 in UTC. */
  readonly at: string;
  /** The name of this node. */
  readonly node: string;
}

/** Returns the payload as `payload` if it is UTF-8, or else as `payload_base64`. */
export function payloadFields(payload: Uint8Array): Readonly<Record<string, string>> {
  const bytes = Buffer.from(payload);
  return isUtf8(bytes) ? { payload: bytes.toString("utf8") } : { payload_base64: bytes.toString("base64") };
}

/** Returns the result of a query, for posts and for HTTP clients. */
export function queryJson(name: string, { acks, responses }: PluginQueryResult) {
  return {
    name,
    acks,
    responses: responses.map(({ from, payload }) => ({ from, ...payloadFields(payload) })),
  };
}

export function renderJson(notice: Notice, origin: PostOrigin): string {
  return JSON.stringify({ ...origin, kind: notice.kind, ...contentOf(notice) });
}

function contentOf(notice: Notice): object {
  switch (notice.kind) {
    case "user": {
      const { name, payload, lamportTime } = notice.event;
      return { event: { name, ...payloadFields(payload), lamport_time: lamportTime } };
    }
    case "query":
      return { query: { ...queryJson(notice.name, notice.result), ...payloadFields(notice.payload) } };
    case "test":
      return {};
    case "service-down":
      return { service: notice.service, cause: notice.cause, ...(notice.isReminder && { reminder: true }) };
    case "service-up":
      return { service: notice.service, down_seconds: Math.round(notice.downMs / 1000) };
    case "certificate-expiring":
      return { service: notice.service, url: notice.url, expires: new Date(notice.untilMs).toISOString() };
    case "member-behind":
      return { service: notice.service, release: notice.release, behind: notice.behind, cause: notice.cause };
    default:
      return { members: notice.members };
  }
}

const verbs: Readonly<Record<PluginMemberEvent, string>> = {
  "member-join": "joined",
  "member-leave": "left",
  "member-failed": "failed",
  "member-update": "changed its tags",
  "member-reap": "was forgotten",
};

/** Describes the event in one line per member or answer. Line breaks in names are replaced. */
export function renderSentence(notice: Notice): string {
  switch (notice.kind) {
    case "user": {
      const { payload, payload_base64 } = payloadFields(notice.event.payload);
      return `event ${oneLine(notice.name)}: ${payload ?? payload_base64}`;
    }
    case "query":
      return [
        `query ${oneLine(notice.name)}: ${notice.result.responses.length} answers`,
        ...queryJson(notice.name, notice.result).responses.map(
          (answer) => `${oneLine(answer.from)}: ${"payload" in answer ? answer.payload : "(bytes)"}`,
        ),
      ].join("\n");
    case "test":
      return `test from ${oneLine(notice.node)}: posts of serf-ts arrive here`;
    case "service-down":
      return oneLine(`${notice.service} is ${notice.isReminder ? "still " : ""}down: ${notice.cause}`);
    case "service-up":
      return oneLine(`${notice.service} is up again after ${describeSpan(notice.downMs)}`);
    case "certificate-expiring": {
      const end = new Date(notice.untilMs).toISOString().slice(0, 16).replace("T", " at ");
      return oneLine(`${notice.service} needs a new certificate: that of ${notice.url} expires on ${end} UTC`);
    }
    case "member-behind":
      return oneLine(`${notice.service}: ${notice.cause}`);
    default:
      return notice.members
        .map(({ name, address }) => `${oneLine(name)} (${address}) ${verbs[notice.kind]}`)
        .join("\n");
  }
}

function describeSpan(ms: number): string {
  return prettyMs(ms, { verbose: true, unitCount: 2, secondsDecimalDigits: 0 });
}
