/**
 * The syntax that selects events for a script or a stream:
 *
 *     *                           every event
 *     member-join,member-leave    events of these kinds
 *     user, user:deploy           every user event, or those with one name
 *     query, query:load           every query, or those with one name
 *     run:deploy                  only for scripts: `serf run deploy`. It is not an event, so `*` excludes it
 *
 * Spaces are significant: "user, query" contains the kind " query", which does not exist.
 */

import { nearestWord } from "../../base/text/nearest-word.ts";
import { orList } from "../../base/text/or-list.ts";
import { memberEventKinds } from "../../serf/events/events.ts";

const filterKinds: readonly string[] = ["*", ...memberEventKinds, "user", "query"];

/** Selects events. */
export interface EventFilter {
  /** The kind of event, such as "member-join", "user" or "query", or "*" for every event. */
  readonly event: string;
  /** The name of user events or queries. Empty for all. */
  readonly name: string;
}

/** A filter with an unknown kind of event. */
export interface InvalidFilter {
  readonly kind: "invalid-filter";
  readonly filter: EventFilter;
}

/** The properties that a filter checks. Every `SerfEvent` has them. */
export interface FilterableEvent {
  readonly kind: string;
  readonly name?: string;
}

/** Parses a comma-separated list of filters. An empty string selects every event. */
export function parseEventFilters(text: string, { runs = false } = {}): readonly EventFilter[] | InvalidFilter {
  const filters = (text === "" ? "*" : text).split(",").map(readFilter);
  const invalid = filters.find(({ event, name }) =>
    event === "run" ? !runs || name === "" : !filterKinds.includes(event),
  );
  return invalid === undefined ? filters : { kind: "invalid-filter", filter: invalid };
}

export function matchesEvent(filter: EventFilter, event: FilterableEvent): boolean {
  if (filter.event === "*") return true;
  if (filter.event !== event.kind) return false;
  const named = event.kind === "user" || event.kind === "query";
  return !named || filter.name === "" || filter.name === event.name;
}

function readFilter(text: string): EventFilter {
  const [, event, name = ""] = /^(user|query|run):(.*)$/s.exec(text) ?? [];
  return event === undefined ? { event: text, name: "" } : { event, name };
}

/** Returns advice for the operator whose filter has an unknown kind of event. */
export function adviseEvent({ event }: EventFilter): string {
  if (event === "run") return "Use run:NAME, such as run:deploy.";
  const [kind = "", ...name] = event.split(":");
  const nearest = nearestWord(kind, [...filterKinds.slice(1), "run"]);
  const advice = nearest === undefined ? `Use ${orList(filterKinds)}.` : suggestFilter(nearest, name.join(":"));
  return `Unknown event "${event}". ${advice}`;
}

function suggestFilter(kind: string, name: string): string {
  if (name === "") return `Did you mean "${kind === "run" ? "run:NAME" : kind}"?`;
  const takesName = readFilter(`${kind}:${name}`).event === kind;
  return takesName
    ? `Did you mean "${kind}:${name}"?`
    : `Did you mean "${kind}"? Only user, query and run take a name.`;
}
