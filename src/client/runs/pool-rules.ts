/** What the balancers' pools mean for a run. Pure. RUNS.md has these rules as a table. */

import { formatEndpoint } from "../../base/address.ts";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { listAbridged } from "../../base/text/abridge.ts";
import { shellQuote } from "../../base/text/shell-quote.ts";
import {
  absenceReasons,
  type ConsumerNote,
  describeNote,
  getsRequests,
  type Pool,
  type PoolServer,
  type PoolsView,
  whyNotTaken,
  withCause,
} from "../../services/consumers/pools.ts";
import { programConsumer } from "../../services/consumers/routes.ts";
import { instanceKey } from "../../services/instances.ts";

/** The most consumers in a line of the terminal. */
const namedMax = 3;
const lookEveryMsMax = 1_000;
/** The default TTL of the plugin `dns`, and two of HAProxy's intervals between questions. */
const dnsOverlapMsMax = 7_000;

/**
 * Returns the pause between two looks at the pools. It grows with the wait, because each look makes the balancers
 * connect to the instances.
 */
export function pauseAfterLook(waitedMs: number, pauseMsMin: number): number {
  return Math.min(Math.max(waitedMs, pauseMsMin), lookEveryMsMax);
}

export function takes({ use }: PoolServer): boolean {
  return use === "takes";
}

/** The server is on its way into the pool. */
export function isPending({ use }: PoolServer): boolean {
  return use === "missing" || use === "checking";
}

export function isUnreachable({ use }: PoolServer): boolean {
  return use === "unreachable";
}

export function serversOf({ servers }: Pool, node: string): PoolServer[] {
  return servers.filter(({ instances }) => instances.some((one) => one.node === node));
}

export function findStranded({ unknown }: PoolsView): ConsumerNote[] {
  return unknown.filter(({ kind }) => kind === "stranded");
}

/**
 * Returns the time for which the zone must have a new instance before another leaves. If one answer replaces all
 * servers, HAProxy has none for a moment. An operator who sets a shorter drain has a shorter TTL.
 */
export function dnsOverlapMs({ unknown }: PoolsView, drainMs: number): number {
  return unknown.some(({ isDns }) => isDns) ? Math.min(dnsOverlapMsMax, drainMs) : 0;
}

/** Returns a note if the question has not reached the local agent. The view then has no pools. */
export function findFailedQuestion(view: PoolsView): ConsumerNote[] {
  return findStranded(view).filter(({ member }) => member === "");
}

/** Whether the pools of the view are all the ways that requests take, apart from those through dead machines. */
function isComplete({ unknown }: PoolsView): boolean {
  return unknown.every(({ kind, reason }) => kind === "off" || reason === absenceReasons.failed);
}

/**
 * Returns the consumers that could not do without the old instances yet. The view has only these and the `fresh` ones.
 * A pool in which no old instance works loses nothing, so it only has to follow.
 */
export function findUnready(view: PoolsView, fresh: readonly ListedInstance[]): ConsumerNote[] {
  const endpoints = new Set(fresh.map(formatEndpoint));
  const whyUnready = (pool: Pool): ConsumerNote | undefined => {
    const { kind, member, name, problem, consumer, servers } = pool;
    const added = servers.filter(({ endpoint }) => endpoints.has(endpoint));
    const usesOld = servers.some((one) => !endpoints.has(one.endpoint) && getsRequests(one));
    // A template may list only some instances, so only its own rendering says that a file lacks one.
    if (kind === "file") return usesOld ? whyNotTaken(pool, added) : undefined;
    if (!usesOld) return whyNotTaken(pool, added.filter(isPending));
    if (added.some(({ use }) => use !== "idle")) return whyNotTaken(pool, added);
    return { member, consumer, reason: withCause(`has no new instance in the pool ${name}`, problem) };
  };
  const behind = view.behind.map((consumer) => ({ ...consumer, reason: "has not heard of the new instances" }));
  return behind.length > 0 ? behind : view.pools.flatMap((one) => whyUnready(one) ?? []);
}

/**
 * Returns a function that says why an instance cannot stand in for another: no pool takes it, although one takes
 * others. A program tests no instance, so its pool says nothing.
 */
export function findUnserved({ pools }: PoolsView): (instance: ListedInstance) => string | undefined {
  const keyOf = (one: ListedInstance) => `${instanceKey(one)} ${one.node}`;
  const taken = new Set<string>();
  const reasons = new Map<string, string>();
  for (const pool of pools.filter(({ kind, servers }) => kind !== "program" && servers.some(takes))) {
    for (const server of pool.servers) {
      const note = whyNotTaken(pool, [server]);
      for (const key of server.instances.map(keyOf)) {
        if (takes(server)) taken.add(key);
        else if (note !== undefined) reasons.set(key, describeNote(note));
      }
    }
  }
  return (one) => (taken.has(keyOf(one)) ? undefined : reasons.get(keyOf(one)));
}

/** Whether it is known that a member gets no requests, although its own checks pass. */
export function isShutOut(view: PoolsView, node: string): boolean {
  const servers = view.pools.flatMap((pool) => serversOf(pool, node));
  return isComplete(view) && servers.length > 0 && servers.every(isUnreachable);
}

export function describeNotes(notes: readonly ConsumerNote[]): string {
  return listAbridged(notes.map(describeNote), namedMax, "; ", "; and ");
}

/** Returns the ways forward after a stop because of this consumer. */
export function adviseOn({ member, consumer }: ConsumerNote): string {
  const accept = "To skip these checks, which can take the site down, use -drain 0";
  if (member === "") return `Check the agent. ${accept}`;
  if (consumer !== "" && consumer !== programConsumer)
    return `Run "serf plugin logs ${consumer}" on ${member}, and repair the cause. ${accept}`;
  return `Check the agent on ${member}. If that machine is retired, run "serf force-leave -prune ${shellQuote(member)}". ${accept}`;
}

/** A reason to wait. The advice is shown only if the wait ends without success. */
export interface Obstacle {
  readonly reason: string;
  readonly advice?: string;
}

export function obstacleOf(notes: readonly ConsumerNote[]): Obstacle | undefined {
  return notes.length === 0 ? undefined : { reason: describeNotes(notes), advice: adviseOn(notes[0]!) };
}

export function describeObstacle({ advice, reason }: Obstacle): string {
  return advice === undefined ? reason : `${reason}. ${advice}`;
}
