/** Requests to the server that the page came from. */

import type { MemberFailure } from "../../../base/cluster/member-failure.ts";
import type { RememberedStatus } from "../../../services/status/remembered-status.ts";
import type { StatusInputs } from "../../../services/status/service-status.ts";
import type { LogEntry } from "../../shared/cluster-event.ts";
import type { Member } from "../../shared/member.ts";
import type { PoolTroubles } from "../../shared/pool-rows.ts";
import type { RollbackPlan, Run } from "../../shared/run.ts";
import type { EventToSend, QueryToSend, RunToStart } from "../command-line.ts";
import { fieldLabels } from "../form-values.ts";
import type { OutageStart } from "../headline.ts";
import type { DetailedInstance } from "../request-path.ts";

/** The agent that the server is connected to. */
export interface AgentInfo {
  readonly listsId?: string;
  readonly name: string;
  readonly rpcAddress: string;
  readonly connected: boolean;
  readonly readOnly: boolean;
  readonly pools?: PoolTroubles;
  readonly impairedPools?: NonNullable<PoolTroubles["impaired"]>;
  /** Absent if there are no pools, and the server remembers no service. */
  readonly statusInputs?: Pick<StatusInputs, "doubt" | "pools"> & {
    readonly previous: readonly [string, RememberedStatus][];
    readonly starts: readonly [string, OutageStart][];
  };
  readonly missing?: readonly string[];
  /** Absent if history is only in memory. */
  readonly history?: { readonly problem?: string };
  /** Sections as `serf info` prints them. */
  readonly stats: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

/** Fetches `/v1/agent`, and copies `impairedPools` into `pools`, so that all trouble of balancers is in one field. */
export async function getAgent(signal: AbortSignal): Promise<AgentInfo> {
  const agent = await getJson<AgentInfo>("/v1/agent", signal);
  const { impairedPools: impaired, pools } = agent;
  return impaired ? { ...agent, pools: { empty: [], unknown: [], ...pools, impaired } } : agent;
}

/** Recognizes a HashiCorp Serf agent by its Go runtime. */
export function isHashiCorp(agent: AgentInfo | undefined): boolean {
  return agent?.stats["runtime"]?.["version"]?.startsWith("go") === true;
}

export interface MemberList {
  readonly members: readonly Member[];
  readonly lastEventId: string;
}

export interface HistoryPage {
  readonly entries: readonly LogEntry[];
  readonly more: boolean;
  readonly droppedMs?: number;
}

export interface ServiceDetails {
  readonly services: readonly DetailedInstance[];
  readonly unconfirmed: readonly string[];
  readonly problems: readonly string[];
}

export interface RoundTripTime {
  readonly name: string;
  readonly ms: number;
}

export interface MemberDetails {
  readonly member: Member;
  readonly failure?: MemberFailure;
  /** The round-trip times to the other living members, the nearest first. */
  readonly roundTripTimes: readonly RoundTripTime[];
}

export type QueryLine =
  | { readonly kind: "ack"; readonly from: string }
  | { readonly kind: "response"; readonly from: string; readonly payload: string }
  | { readonly kind: "end"; readonly acks: number; readonly responses: number; readonly unanswered: readonly string[] };

export async function getJson<T>(path: string, signal?: AbortSignal): Promise<T> {
  const response = await request(path, signal === undefined ? {} : { signal });
  return (await response.json()) as T;
}

/** Reads a stream of server-sent events that ends by itself. */
export async function getRecords<T>(path: string, signal: AbortSignal): Promise<readonly { id: string; data: T }[]> {
  const text = await (await request(path, { signal })).text();
  const records = text.matchAll(/(?:\nid: ([^\n]*))?\ndata: ([^\n]*)/g);
  return Array.from(records, ([, id = "", data = ""]) => ({ id, data: JSON.parse(data) as T }));
}

/** Resolves when the run has begun. */
export async function startRun(run: RunToStart, dryRun: boolean): Promise<Run> {
  const options = withTargets(run, { wait: "false", dryRun: String(dryRun) });
  if (run.waitHealthy) options.set("waitHealthy", "true");
  if (run.isRollback) options.set("rollback", "true");
  if (run.handler !== undefined) options.set("handler", run.handler);
  if (run.batch !== "") options.set("batch", run.batch);
  if (run.pause) options.set("pause", run.pause);
  // Ends the payload with a line feed, as `serf run` does.
  const body = run.payload.replace(/[^\n]$/, "$&\n");
  const path = `/v1/${run.isDeploy ? "deploys" : "runs"}/${encodeURIComponent(run.name)}`;
  return (await request(`${path}?${options}`, { method: "POST", body })).json();
}

/** Starts a dry run, and waits at most three seconds for its end, so that a silent member cannot block the form. */
export async function startDryRun(toStart: RunToStart): Promise<Run> {
  let run = await startRun(toStart, true);
  for (let round = 0; round < 15 && run.state === "running"; round++) {
    await new Promise((resolve) => setTimeout(resolve, 200));
    run = await getJson<Run>(`/v1/runs/${encodeURIComponent(run.id)}`);
  }
  return run;
}

export function getRollbackPlan(service: string): Promise<RollbackPlan> {
  return getJson(`/v1/rollbacks/${encodeURIComponent(service)}`);
}

/** Resolves when the first deploy has begun. Rejects if the plan with this id is no longer the current one. */
export async function startRollback(service: string, planId: string): Promise<void> {
  await request(`/v1/rollbacks/${encodeURIComponent(service)}?plan=${planId}`, { method: "POST" });
}

export async function stopRun(id: string): Promise<void> {
  await request(`/v1/runs/${encodeURIComponent(id)}`, { method: "DELETE" });
}

export async function retireService(name: string): Promise<void> {
  await request(`/v1/statuses/${encodeURIComponent(name)}`, { method: "DELETE" });
}

export async function forgetMissing(): Promise<void> {
  await request("/v1/missing", { method: "DELETE" });
}

export async function sendEvent({ coalesce, name, payload }: EventToSend): Promise<void> {
  await request(`/v1/events/${encodeURIComponent(name)}?coalesce=${coalesce}`, { method: "POST", body: payload });
}

export async function changeTags(change: { set?: Record<string, string>; remove?: string[] }): Promise<void> {
  const headers = { "Content-Type": "application/json" };
  await request("/v1/tags", { method: "PUT", headers, body: JSON.stringify(change) });
}

export async function forceLeave(name: string, prune = false): Promise<void> {
  await request(`/v1/force-leave/${encodeURIComponent(name)}${prune ? "?prune=true" : ""}`, { method: "POST" });
}

/** Sends a query. The answers come one by one until the time is up. */
export async function* sendQuery(query: QueryToSend): AsyncGenerator<QueryLine> {
  const options = withTargets(query, { ack: "true" });
  const response = await request(`/v1/queries/${encodeURIComponent(query.name)}?${options}`, {
    method: "POST",
    headers: { Accept: "application/x-ndjson" },
    body: query.payload,
  });
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      const lines = (rest + value).split("\n");
      rest = lines.pop()!;
      for (const line of lines) if (line !== "") yield JSON.parse(line) as QueryLine;
    }
  } finally {
    void reader.cancel(); // ends the response if the caller leaves the loop early
  }
}

function withTargets({ nodes, tags, timeout }: QueryToSend, others: Record<string, string>): URLSearchParams {
  const options = new URLSearchParams(others);
  if (timeout !== "") options.set("timeout", timeout);
  for (const node of nodes) options.append("node", node);
  for (const tag of tags) options.append("tag", tag);
  return options;
}

interface ProblemBody {
  readonly detail?: string;
  readonly wrong?: { readonly parameter: keyof typeof fieldLabels; readonly reason: string };
}

/** Throws an error with the server's message if the server refuses the request. */
async function request(path: string, options: RequestInit): Promise<Response> {
  // The path is relative, because a proxy may serve the page under a path.
  const response = await fetch(`.${path}`, options).catch((cause) => {
    throw new Error("No connection to the server.", { cause });
  });
  if (response.ok) return response;
  if (response.status === 401) location.reload(); // the server shows its login form in the place of the page
  const { detail, wrong } = (await response.json().catch(() => ({}))) as ProblemBody;
  const label = wrong && fieldLabels[wrong.parameter];
  if (label) throw new Error(`${label}: ${wrong.reason}.`);
  throw new Error(detail ?? `The server answered with status ${response.status}.`);
}
