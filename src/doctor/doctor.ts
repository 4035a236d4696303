/** Collects the facts for `serf doctor` over an agent's RPC. */

import { untilAborted } from "../api-helpers/abort.ts";
import { KeysError } from "../base/cluster/key-report.ts";
import { isProgram } from "../base/cluster/services.ts";
import type { SerfClient } from "../client/client.ts";
import { findFailedDeploys } from "../client/rollback/failed-deploys.ts";
import type { AgentMember } from "../rpc/agent-member.ts";
import { type Examination, examinedMax } from "../rpc/examination.ts";
import { buildRouteQuestion, findBalancerMembers } from "../services/consumers/balancer-states.ts";
import { servicesOf } from "../services/instances.ts";
import { diagnosisOf } from "./diagnosis.ts";
import { type Facts, hasSupportedVersion } from "./facts.ts";
import type { Diagnosis } from "./finding.ts";

export const sampleSizeDefault = 200;
/**
 * The time limits of the two queries that find silent members. The second query makes up for a lost packet. With 0, the
 * agent chooses the limit, because gossip needs longer in large clusters.
 */
const queryTimeoutsMs = [1_000, 0];

export interface DiagnoseOptions {
  /** The most members to examine. 0 examines all. */
  readonly sampleSize?: number;
  /** Members that the agent may have forgotten in a restart. */
  readonly expected?: readonly string[];
  readonly signal?: AbortSignal;
  /** Called before each group of members. */
  readonly onProgress?: (done: number, total: number) => void;
}

/**
 * Examines the agent and its cluster. Other requests of this client wait meanwhile. Rejects if the agent does not
 * answer, or with the reason of the signal.
 */
export function diagnose(client: SerfClient, options: DiagnoseOptions = {}): Promise<Diagnosis> {
  return untilAborted(options.signal, async () => diagnosisOf(await collectFacts(client, options)));
}

async function collectFacts(client: SerfClient, options: DiagnoseOptions): Promise<Facts> {
  const sections = await client.stats();
  const agent = sections["agent"]?.["name"] ?? "";
  const stats = sections["serf"] ?? {};
  const before = (await client.members()).filter((member) => isPresent(member) || member.name === agent);
  // Trying `examineMembers` is not safe, because an agent closes the connection after an unknown command. Every agent whose
  // statistics have the section "join" has that command.
  const canExamine = sections["join"] !== undefined;
  const examinations = canExamine ? await examineMembers(client, chooseSample(before, agent, options), options) : [];
  const silent = canExamine ? [] : await findSilentMembers(client, before);
  // Keys are counted only if all members answer. A silent member would make `list-keys` wait until its query times out.
  const allAnswer = silent.length === 0 && examinations.every(({ path }) => path?.udp !== false);
  const lacksKeys = !canExamine || examinations.some(({ failure }) => failure !== undefined);
  const keyCounts = stats["encrypted"] === "true" && lacksKeys && allAnswer ? await countKeys(client) : undefined;
  // A member that has left meanwhile is not a problem.
  const listed = new Set(before.map(({ name }) => name));
  const after = await client.members({ instances: canExamine });
  const members = after.filter((one) => listed.has(one.name) && (isPresent(one) || one.name === agent));
  const stayed = new Set(members.map(({ name }) => name));
  return {
    agent,
    nowMs: Date.now(),
    stats,
    members,
    others: after.filter(({ name }) => !stayed.has(name)),
    examinations: examinations.filter(({ name }) => stayed.has(name)),
    silent: silent.filter((name) => stayed.has(name)),
    keyCounts,
    failedDeploys: canExamine ? await findFailedDeploys(client, members.flatMap(servicesOf)) : [],
    ...(await askConsumers(client, agent, after, examinations)),
    missing: (options.expected ?? []).filter((name) => !listed.has(name)),
  };
}

/**
 * Collects `routes` from the members that have sent a report and run a supported version. Then collects `survey`
 * from the agent, from the members that have reported consumers, and from all announced balancers.
 */
async function askConsumers(
  client: SerfClient,
  agent: string,
  members: readonly AgentMember[],
  examinations: readonly Examination[],
): Promise<Pick<Facts, "routes" | "survey">> {
  const asked = examinations.flatMap(({ name, report }) => (report && hasSupportedVersion(report) ? name : []));
  if (!asked.includes(agent)) return {};
  const question = buildRouteQuestion(members.flatMap(servicesOf).filter(({ serving }) => serving));
  const routes = await client.routes(question, asked);
  const withConsumers = routes.flatMap((one) => ("readers" in one && one.readers.length > 0 ? one.member : []));
  const surveyed = [...new Set([agent, ...withConsumers, ...findBalancerMembers(members)])];
  return { routes, survey: await client.routes({ ...question, isSurvey: true }, surveyed) };
}

function isPresent(member: AgentMember): boolean {
  return member.status === "alive" || (member.status === "failed" && !isProgram(member));
}

/** Picks the asked agent first, then suspected members, then random live agents, then failed agents, then programs. */
function chooseSample(members: readonly AgentMember[], agent: string, options: DiagnoseOptions): string[] {
  const { sampleSize = sampleSizeDefault } = options;
  const rankOf = ({ name, status, suspicion, tags }: AgentMember) =>
    isProgram({ tags }) ? 4 : [name === agent, suspicion !== undefined, status === "alive", true].indexOf(true);
  return members
    .map((member) => ({ name: member.name, rank: rankOf(member) + Math.random() }))
    .sort((a, b) => a.rank - b.rank)
    .slice(0, sampleSize || undefined)
    .map(({ name }) => name);
}

async function examineMembers(client: SerfClient, names: readonly string[], { onProgress, signal }: DiagnoseOptions) {
  const examinations: Examination[] = [];
  for (let done = 0; done < names.length; done += examinedMax) {
    signal?.throwIfAborted();
    onProgress?.(done, names.length);
    examinations.push(...JSON.parse(await client.examine(names.slice(done, done + examinedMax))));
  }
  return examinations;
}

async function findSilentMembers(client: SerfClient, members: readonly AgentMember[]): Promise<string[]> {
  const silent = new Set(members.filter(({ status }) => status === "alive").map(({ name }) => name));
  for (const timeoutMs of queryTimeoutsMs) {
    for await (const { from } of client.ask("_serf_ping", undefined, { requestAck: true, timeoutMs })) {
      silent.delete(from);
      if (silent.size === 0) return [];
    }
  }
  return [...silent];
}

async function countKeys(client: SerfClient): Promise<Facts["keyCounts"]> {
  const { keys, responseCount, errorCount } = await client.listKeys().catch((error: unknown) => {
    if (error instanceof KeysError) return error.report;
    throw error;
  });
  return { answered: responseCount - errorCount, holders: [...keys.values()] };
}
