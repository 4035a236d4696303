import type { MemberFailure } from "../../base/member-failure.ts";
import type { Member } from "./member.ts";
import type { Run } from "./run.ts";

/** What `GET /v1/events` sends. Only the history has the kinds "failure" and "run". */
export type ClusterEvent = { readonly timeMs: number } & (
  | { readonly kind: MemberEventKind; readonly members: readonly Member[]; readonly tagChanges?: readonly TagChange[] }
  | {
      readonly kind: "user" | "query";
      readonly name: string;
      readonly payload: string;
      readonly payloadBase64?: string;
      readonly lamportTime: number;
    }
  | { readonly kind: "agent"; readonly connected: boolean; readonly problem?: string }
  | { readonly kind: "missed"; readonly count?: number; readonly reason?: string }
  | { readonly kind: "failure"; readonly name: string; readonly failure: MemberFailure }
  | ({ readonly kind: "run"; readonly summary: string } & Pick<Run, "id" | "name" | "state">)
);

/** A change that all members of an event have. A new tag has no `from`, and a removed one no `to`. */
export interface TagChange {
  readonly tag: string;
  readonly from?: string;
  readonly to?: string;
}

export type MemberEventKind =
  | "member-join"
  | "member-leave"
  | "member-failed"
  | "member-update"
  | "member-reap"
  | "member-suspicion";

/** An event of the history. */
export interface LogEntry {
  /** Different for each entry. */
  readonly number: number;
  readonly event: ClusterEvent;
}

/** True for an event about members. */
export function isMemberEvent(event: ClusterEvent): event is Extract<ClusterEvent, { members: readonly Member[] }> {
  return "members" in event;
}

/** The names of the members that an event is about. */
export function membersIn(event: ClusterEvent): readonly string[] {
  if (isMemberEvent(event)) return event.members.map(({ name }) => name);
  return event.kind === "failure" ? [event.name] : [];
}

function describeTagChange({ from, tag, to }: TagChange): string {
  if (from === undefined) return `${tag}=${to} added`;
  return to === undefined ? `${tag}=${from} removed` : `${tag} ${from} → ${to}`;
}

/** An event in words: who, and what happened. */
export interface EventText {
  readonly names: readonly string[];
  readonly text: string;
  readonly payload?: string;
}

const memberTexts: Readonly<Record<MemberEventKind, string>> = {
  "member-join": "joined",
  "member-leave": "left",
  "member-failed": "failed",
  "member-update": "changed tags",
  "member-reap": "removed from the member list",
  "member-suspicion": "",
};

export function describeEvent(event: ClusterEvent): EventText {
  switch (event.kind) {
    case "user":
      return { names: [event.name], text: "event", payload: event.payload };
    case "query":
      return { names: [event.name], text: "query", payload: event.payload };
    case "agent":
      return event.connected
        ? { names: [], text: "The agent answers again" }
        : { names: [], text: "The agent does not answer", payload: event.problem ?? "" };
    case "missed":
      if (event.reason !== undefined) return { names: [], text: `Events may be missing here: ${event.reason}` };
      return { names: [], text: `${event.count ?? "Some"} events are missing here` };
    case "failure":
      return { names: [event.name], text: describeFailure(event.failure) };
    case "run":
      return { names: [event.name], text: event.state === "running" ? "run started" : `run ended: ${event.summary}` };
    default: {
      const changes = event.tagChanges?.map(describeTagChange).join(", ") ?? "";
      const text = describeChange(event.kind, event.members, changes !== "");
      return { names: event.members.map(({ name }) => name), text: changes === "" ? text : `${text}: ${changes}` };
    }
  }
}

function describeChange(kind: MemberEventKind, members: readonly Member[], hasTagChanges: boolean): string {
  if (kind === "member-suspicion") return describeSuspicion(members);
  if (kind !== "member-update" || hasTagChanges) return memberTexts[kind];
  return members.every(({ unlistedSinceMs }) => unlistedSinceMs !== undefined)
    ? "still failed after a restart"
    : "changed";
}

function describeFailure({ accusers, cause, declaredBy }: MemberFailure): string {
  const [reporter = declaredBy, ...others] = accusers.map(({ name }) => name);
  const what = { refused: "refused connections", "no-answer": "did not answer", unknown: "was unreachable" }[cause];
  return `${what}: reported by ${reporter}${others.length === 0 ? "" : `, confirmed by ${others.join(", ")}`}`;
}

function describeSuspicion([first]: readonly Member[]): string {
  const accusers = first?.suspicion?.accusers.map(({ name }) => name) ?? [];
  return accusers.length === 0 ? "reachable again" : `suspected by ${accusers.join(", ")}`;
}

/** Reduces events about several members to one of them. */
export function historyOf(entries: readonly LogEntry[], name: string): readonly LogEntry[] {
  return entries.map(({ event, number }) => ({
    number,
    event: isMemberEvent(event) ? { ...event, members: event.members.filter((one) => one.name === name) } : event,
  }));
}

/** When members last failed, by name. Members whose failure is older than the entries are absent. */
export function failureTimes(entries: readonly LogEntry[]): ReadonlyMap<string, number> {
  const times = new Map<string, number>();
  for (const { event } of entries) {
    if (event.kind !== "member-failed") continue;
    for (const { name } of event.members) if (!times.has(name)) times.set(name, event.timeMs);
  }
  return times;
}
