/**
 * Parses the definition of an event handler: `script` or `filters=script` as in HashiCorp Serf, or an object that can
 * also set limits:
 *
 *     {"events": "user:deploy", "script": "./deploy.sh", "timeout": "30s", "concurrency": 2, "tags": {"role": "web"}}
 *
 * Configuration files can contain the object itself. Elsewhere it is given as JSON text, which is recognized by its
 * beginning `{"`. No filter and no useful shell command begins like this.
 */

import { compileMemberFilter } from "../../base/cluster/member-filter.ts";
import { isServiceName } from "../../base/cluster/services.ts";
import { messageOf } from "../../base/errors.ts";
import { parseDuration } from "../../base/go/duration.ts";
import { nearestWord } from "../../base/text/nearest-word.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import { type Sites, siteOf } from "../options/sites.ts";
import { adviseEvent, type EventFilter, parseEventFilters } from "./event-filter.ts";

/** A script with the events that it runs on. */
export interface EventScript {
  readonly filter: EventFilter;
  /** The command line for the shell. */
  readonly script: string;
  /** The handler's limits. Without them, the script has no time limit, and waits in the scripts' shared queue. */
  readonly limits?: ScriptLimits;
  /** The path of OpenSSH's file of allowed signers. Runs must be signed with a key from that file. */
  readonly signers?: string;
  /** The services that are deployed start-first: their new instances start while the old instances still run. */
  readonly startFirst?: readonly string[];
  /** The member may run this script by itself, to deploy a release that it has missed. */
  readonly catchUp?: true;
  /**
   * Selects members by their tags. A member event must be about a selected member. For user events, queries and runs,
   * this node must be selected.
   */
  readonly members?: {
    /** Whether the member is selected. */
    matches(member: SerfMember): boolean;
  };
}

/** The limits of an event handler. */
export interface ScriptLimits {
  /** The number of scripts that run at the same time. They start in the order of the events. */
  readonly concurrency: number;
  /** True if the operator has set `concurrency`. The handler then has its own queue, and waits for no other handler. */
  readonly ownQueue?: true;
  /** The time limit of a script. A script that runs longer is stopped. */
  readonly timeoutMs?: number;
}

/** HashiCorp Serf's message for an invalid event handler, and advice on how to correct the handler. */
export interface InvalidScript {
  readonly problem: string;
  readonly hint?: string | undefined;
}

const keys = ["events", "script", "timeout", "concurrency", "tags", "signers", "start_first", "catch_up"] as const;
/** The highest `concurrency`. It is limited, because each running script is a shell with its own open files. */
const concurrencyMax = 64;
/** 24 hours, within the longest delay of Node's timers (24.8 days). */
const timeoutMsMax = 24 * 3600 * 1000;

/** Returns one entry for each filter, or a one-line problem for the operator. */
export function parseEventHandler(text: string): readonly EventScript[] | InvalidScript {
  const parsed = /^\s*\{\s*"/.test(text) ? parseHandlerObject(text) : parseHandlerText(text);
  return "problem" in parsed ? { ...parsed, problem: `Invalid event script: ${parsed.problem}` } : parsed;
}

/**
 * Whether the script has a command. False for an empty script, as after `run:deploy=$UNSET`, and for one with nothing
 * but comments. The shell would then do nothing and exit with 0.
 */
export function hasCommand({ script }: EventScript): boolean {
  return script.split("\n").some((line) => /^\s*[^\s#]/.test(line));
}

/**
 * Parses "filters=script" or just "script". As in HashiCorp Serf, the first "=" ends the filters. So a script that sets
 * a variable needs an explicit filter: `*=NAME=x script.sh`.
 */
function parseHandlerText(text: string): readonly EventScript[] | InvalidScript {
  const equals = text.indexOf("=");
  return withFilters(equals < 0 ? "" : text.slice(0, equals), { script: text.slice(equals + 1) });
}

/** Returns the script once for each filter. */
function withFilters(events: string, rest: Omit<EventScript, "filter">): readonly EventScript[] | InvalidScript {
  const filters = parseEventFilters(events, { runs: true });
  if (!("kind" in filters)) return filters.map((filter) => ({ filter, ...rest }));
  return { problem: `Event '${filters.filter.event}' invoking '${rest.script}'`, hint: adviseEvent(filters.filter) };
}

function parseHandlerObject(text: string): readonly EventScript[] | InvalidScript {
  let handler: Readonly<Record<string, unknown>>;
  try {
    handler = JSON.parse(text);
  } catch (error) {
    return { problem: `not JSON: ${messageOf(error)}` };
  }
  const unknown = Object.keys(handler).find((key) => !keys.includes(key as (typeof keys)[number]));
  if (unknown !== undefined) return { problem: describeUnknown(unknown) };
  const { events = "*", script } = handler;
  if (typeof script !== "string" || script === "") return { problem: '"script" must be a shell command' };
  if (typeof events !== "string") return { problem: '"events" must be a string like "member-join,user:deploy"' };
  const limits = readLimits(handler);
  if ("problem" in limits) return limits;
  const about = readTags(handler["tags"]);
  if ("problem" in about) return about;
  const ofRuns = readRunOptions(handler);
  if ("problem" in ofRuns) return ofRuns;
  const scripts = withFilters(events, { script, limits, ...ofRuns, ...about });
  if ("problem" in scripts || scripts.every(({ filter }) => filter.event === "run")) return scripts;
  if (ofRuns.signers !== undefined)
    return {
      problem: '"signers" works only with "events" like "run:deploy". Every member can send events and queries',
    };
  const key = (ofRuns.startFirst && "start_first") ?? (ofRuns.catchUp && "catch_up");
  return key ? { problem: `"${key}" works only with "events" like "run:deploy"` } : scripts;
}

/**
 * Whether the service is deployed start-first. Its entry in `sites` decides that. Without an entry, the handler's
 * `start_first` must list the service. There, "site-*" matches names by their prefix.
 */
export function startsFirst(handler: Pick<EventScript, "startFirst">, service: string, sites: Sites = {}): boolean {
  const matches = (name: string) => (name.endsWith("*") ? service.startsWith(name.slice(0, -1)) : name === service);
  return siteOf(sites, service)?.startFirst ?? handler.startFirst?.some(matches) ?? false;
}

/**
 * Whether the entry is a prefix such as "site-*". A lone "*" is refused: it would match a database too, and a deploy
 * would start a second copy of that. The "x" is added because a valid service name cannot end in a dash.
 */
function isServicePrefix(entry: string): boolean {
  return entry.length > 1 && entry.endsWith("*") && isServiceName(`${entry.slice(0, -1)}x`);
}

function readRunOptions({
  signers,
  start_first: names,
  catch_up: catchUp = false,
}: Readonly<Record<string, unknown>>): Pick<EventScript, "catchUp" | "signers" | "startFirst"> | InvalidScript {
  if (typeof catchUp !== "boolean") return { problem: '"catch_up" must be true or false' };
  if (signers !== undefined && (typeof signers !== "string" || signers === ""))
    return { problem: '"signers" must be the path of a file' };
  const given = names === undefined ? [] : [names].flat().filter((name) => name !== "");
  const startFirst = given.map((name) => (typeof name === "string" ? name.trim().toLowerCase() : ""));
  if (!startFirst.every((name) => isServiceName(name) || isServicePrefix(name)))
    return { problem: '"start_first" must be a list of services, like ["shop"]' };
  return {
    ...(signers !== undefined && { signers }),
    ...(startFirst.length > 0 && { startFirst }),
    ...(catchUp && { catchUp }),
  };
}

function describeUnknown(key: string): string {
  const nearest = nearestWord(key, keys);
  return `unknown key ${JSON.stringify(key)}${nearest === undefined ? "" : `, did you mean "${nearest}"?`}`;
}

function readLimits(handler: Readonly<Record<string, unknown>>): ScriptLimits | InvalidScript {
  const { timeout, concurrency = 1 } = handler;
  if (!Number.isInteger(concurrency) || Number(concurrency) < 1 || Number(concurrency) > concurrencyMax)
    return { problem: `"concurrency" must be an integer from 1 to ${concurrencyMax}` };
  const ownQueue = Object.hasOwn(handler, "concurrency") ? ({ ownQueue: true } as const) : {};
  const limits: ScriptLimits = { concurrency: Number(concurrency), ...ownQueue };
  if (timeout === undefined) return limits;
  const read = typeof timeout === "string" ? parseDuration(timeout) : undefined;
  if (read === undefined || "problem" in read || read.value <= 0 || read.value > timeoutMsMax)
    return { problem: '"timeout" must be a duration like "30s", of 24h at most' };
  return { ...limits, timeoutMs: read.value };
}

function readTags(tags: unknown): Pick<EventScript, "members"> | InvalidScript {
  if (tags === undefined) return {};
  const isTags = typeof tags === "object" && tags !== null && !Array.isArray(tags);
  if (!isTags || Object.values(tags).some((value) => typeof value !== "string"))
    return { problem: '"tags" must be an object of regular expressions, like {"role": "web|db"}' };
  const filter = compileMemberFilter({ tags: tags as Readonly<Record<string, string>> }, "whole");
  return "problem" in filter ? { problem: `"tags": Failed to compile regex: ${filter.problem}` } : { members: filter };
}
