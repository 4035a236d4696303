import type { FailedDeploy } from "../client/rollback/failed-deploys.ts";
import type { AgentMember } from "../rpc/agent-member.ts";
import type { Examination, PathFacts, SelfReport } from "../rpc/examination.ts";
import { type Balancers, classifyBalancers } from "../services/consumers/balancer-states.ts";
import type { MemberRoutes } from "../services/consumers/routes.ts";
import { servicesOf } from "../services/instances.ts";
import { PoolSurvey } from "../services/status/pool-survey.ts";
import { serviceStatuses } from "../services/status/service-status.ts";
import type { ServiceStatus } from "../services/status/status.ts";

/** Everything that the doctor has collected. The findings are computed from these facts alone. */
export interface Facts {
  readonly agent: string;
  /** In milliseconds since 1970. */
  readonly nowMs: number;
  /** The section "serf" of the agent's statistics. */
  readonly stats: Readonly<Record<string, string>>;
  /** The members that are alive or failed. */
  readonly members: readonly AgentMember[];
  /** All other members that the agent lists: those that have left, and those that joined during the examination. */
  readonly others?: readonly AgentMember[];
  /** The members that the caller expects, and the agent does not list. */
  readonly missing?: readonly string[];
  /** Empty if the agent does not have the RPC command `examine`. */
  readonly examinations: readonly Examination[];
  /** The live members that acknowledged no test query. The queries are sent only if the agent lacks `examine`. */
  readonly silent: readonly string[];
  /**
   * The result of `list-keys`: how many members answered, and how many members have each key. Collected only if some
   * members cannot report their keys in an examination.
   */
  readonly keyCounts: { readonly answered: number; readonly holders: readonly number[] } | undefined;
  /** The examined balancers' reports on whether they reach the instances that should get requests. */
  readonly routes?: readonly MemberRoutes[];
  /**
   * The balancers' lists of all their pools. For these lists, plugins make no test connections to the servers of pools
   * with `check=false`. For `routes`, they do.
   */
  readonly survey?: readonly MemberRoutes[];
  /** The failed deploys that have left a version unknown. */
  readonly failedDeploys?: readonly FailedDeploy[];
}

export function reportsOf({ examinations }: Facts): (SelfReport & { readonly name: string })[] {
  return examinations.flatMap(({ name, report }) => (report === undefined ? [] : { ...report, name }));
}

/** Whether nothing answered over TCP or UDP. A refused connection counts as an answer of the host. */
export function isUnanswered(path: PathFacts | undefined): boolean {
  return path?.tcp === "unreachable" && !path.udp;
}

export type Path = PathFacts & { readonly from: string };

/** Returns all network tests, from the asked agent and from the members' reports. */
export function pathsOf(facts: Facts): Path[] {
  return [
    ...facts.examinations.flatMap(({ path }) => (path === undefined ? [] : { ...path, from: facts.agent })),
    ...reportsOf(facts).flatMap(({ name, paths }) => paths.map((path) => ({ ...path, from: name }))),
  ];
}

export function balancersOf({ members, others = [], survey = [] }: Facts): Balancers {
  const all = [...members, ...others];
  return classifyBalancers(survey, all, all.flatMap(servicesOf));
}

export function statusesOf({ members, nowMs, others = [], survey = [] }: Facts): ServiceStatus[] {
  const all = [...members, ...others];
  return serviceStatuses(all, { pools: new PoolSurvey().record(survey, all).health, nowMs });
}

/** Whether the agent runs 1.1.0 or later. Only those releases can share a cluster with this one. */
export function hasSupportedVersion({ version }: Pick<SelfReport, "version">): boolean {
  return !/^(0\.|1\.0\.)/.test(version);
}
