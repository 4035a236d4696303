import type { MemberFailure } from "../../base/cluster/member-failure.ts";
import type { CheckView } from "../../rpc/checks.ts";
import type { Member } from "./member.ts";
import { kindOf, type Run, titleOf } from "./run.ts";
import { phraseHealth, readStoredStatement, type Statement, type StoredStatement, stateAbout } from "./statements.ts";
import { explainTagChanges, type TagChange } from "./tag-changes.ts";

/** What `GET /v1/events` sends. Only the history has the kinds "failure" and "run". */
export type ClusterEvent = { readonly timeMs: number } & (
  | MemberEvent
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
  | RunEvent
);

export interface RunEvent extends Pick<Run, "by" | "deploy" | "facts" | "id" | "name" | "state"> {
  readonly timeMs: number;
  readonly kind: "run";
  readonly summary: string;
  readonly reason?: string;
}

export interface MemberEvent {
  readonly timeMs: number;
  readonly kind: MemberEventKind;
  readonly members: readonly Member[];
  readonly tagChanges?: readonly TagChange[];
  /** Only in the history: the instances in the member's instance list whose checks have begun or ceased to fail. */
  readonly instances?: Readonly<Record<"down" | "up", readonly string[]>>;
  /** Only in the history: the instances that were added or removed, or whose maintenance has changed. */
  readonly changes?: readonly StoredStatement[];
  /** Only in the history: a change of a service's URL. The event then has no members, and `changes` has its text. */
  readonly site?: SiteChange;
  /** Only in the history: like `site`, for an outage in which no URL is known to fail. */
  readonly outage?: { readonly service: string; readonly change: "down" | "works" };
  /** Only in the history: the checks that began to fail. They are added a moment after the event. */
  readonly checks?: readonly FailedCheck[];
}

/** The outage of a URL has begun or ended, or its certificate ends soon, at `untilMs`. */
export interface SiteChange {
  readonly service: string;
  readonly url: string;
  readonly change: "down" | "works" | "redirects" | "expiring";
  readonly untilMs?: number;
}

/** Why a check of a member began to fail. */
export interface FailedCheck extends Pick<CheckView, "name" | "result" | "output"> {
  readonly member: string;
}

export type MemberEventKind =
  "member-join" | "member-leave" | "member-failed" | "member-update" | "member-reap" | "member-suspicion";

/** An event of the history. */
export interface LogEntry {
  /** Different for each entry. */
  readonly number: number;
  readonly event: ClusterEvent;
}

export function isMemberEvent(event: ClusterEvent): event is MemberEvent {
  return "members" in event;
}

/** The names of the members that an event is about. */
export function membersIn(event: ClusterEvent): readonly string[] {
  if (isMemberEvent(event)) return event.members.map(({ name }) => name);
  return event.kind === "failure" ? [event.name] : [];
}

/** An event in words: who, and what happened. */
export interface EventText {
  /** The words before the names: "api on ". */
  readonly lead?: string;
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
    case "run": {
      const { by, reason, state, summary } = event;
      const text = `${kindOf(event)} ${state === "running" ? "started" : `ended: ${summary}`}`;
      const payload = reason !== undefined && { payload: reason };
      return { names: [titleOf(event)], text: by === undefined ? text : `${text} (by ${by})`, ...payload };
    }
    default:
      return describeMemberEvent(event);
  }
}

/** "api on web-2 is down" */
export function toSentence({ lead = "", names, text }: EventText): string {
  return `${lead}${names.join(", ")} ${text}`;
}

/** Returns what an event says about its members. The first statement leads the event's sentence. */
export function listStatements({
  changes,
  instances,
  kind,
  members,
  tagChanges = [],
}: MemberEvent): readonly Statement[] {
  const statements = instances
    ? [...stateAbout(instances.down, phraseHealth("down")), ...stateAbout(instances.up, phraseHealth("up"))]
    : (changes?.map(readStoredStatement) ?? explainTagChanges(members[0]?.tags ?? {}, tagChanges));
  if (kind === "member-update" && statements.length > 0) return statements;
  return [{ kind: "other", services: [], text: describeChange(kind, members) }, ...statements];
}

function describeMemberEvent(event: MemberEvent): EventText {
  const names = event.members.map(({ name }) => name);
  const [first, ...others] = listStatements(event);
  const { services, text } = first!;
  const texts = [text, ...others.map((one) => `${one.services.join(", ")} ${one.text}`.trimStart())];
  return { ...(services.length > 0 && { lead: `${services.join(", ")} on ` }), names, text: texts.join("; ") };
}

function describeChange(kind: MemberEventKind, members: readonly Member[]): string {
  if (kind === "member-suspicion") return describeSuspicion(members);
  if (kind !== "member-update") return memberTexts[kind];
  if (members.some(({ unlistedSinceMs }) => unlistedSinceMs === undefined)) return "changed";
  return members.every(({ status }) => status === "failed")
    ? "still failed after a restart"
    : "not listed after a restart";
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

/** Returns the entries, but removes all members other than `name`, and their checks, from each event. */
export function historyOf(entries: readonly LogEntry[], name: string): readonly LogEntry[] {
  return entries.map(({ event, number }) => {
    if (!isMemberEvent(event)) return { number, event };
    const members = event.members.filter((one) => one.name === name);
    const checks = event.checks?.filter((one) => one.member === name);
    return { number, event: { ...event, members, ...(checks && { checks }) } };
  });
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
