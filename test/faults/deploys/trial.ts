/** Runs one case of the trial of deploys, and describes its result. */

import { inSandbox, type Sandbox } from "../../support/sandbox.ts";
import type { Case } from "./cases.ts";
import { Clients, type Request } from "./clients.ts";
import { BrokenLaw, Operator } from "./operator.ts";
import { Site } from "./site.ts";
import { longUploadMs } from "./times.ts";
import { type Attempt, lostRequests } from "./verdict.ts";

export interface CaseResult {
  /** Empty if the case has passed. */
  readonly problems: readonly string[];
  /** One line with the operator's steps and the number of requests. */
  readonly summary: string;
  /** The output of the deploys, the lost requests and the logs of agents and balancers. */
  readonly evidence: string;
}

const routine = /^.*(Accepted client|EventMemberUpdate|Received event).*\n/gm;

/** `build` is a folder with `dist` and `deploy`. */
export function runCase(drawn: Case, build: string): Promise<CaseResult> {
  return inSandbox(async (sandbox) => {
    const site = new Site(drawn);
    const result = await play(sandbox, site, build).catch((error: Error) => ({
      problems: [describeError(error)],
      summary: "no verdict",
      evidence: "",
    }));
    const logs = [...site.agents.values()].map(
      ({ log, name }) => `--- the agent of ${name}\n${log.replace(routine, "")}`,
    );
    const services = site.balancers.flatMap(({ program }) => program?.describe() ?? []);
    return { ...result, evidence: [result.evidence, ...logs, ...services].join("\n") };
  });
}

async function play(sandbox: Sandbox, site: Site, build: string): Promise<CaseResult> {
  const server = await site.start(sandbox, build);
  const clients = await Clients.start(
    server,
    site.balancers.map(({ front }) => front),
    longUploadMs(site.drawn),
  );
  const operator = new Operator(site, clients);
  const problems: string[] = [];
  await operator.work().catch((error: Error) => problems.push(describeError(error)));
  await clients.stop();
  const { attempts, outages, steps } = operator;
  const lost = lostRequests(clients.requests, site.balancers, outages, attempts);
  if (lost.length > 0) {
    const cause = attempts.findLast(({ beganMs }) => beganMs <= lost[0]!.endedMs);
    problems.push(`${cause === undefined ? "set-up" : `law ${cause.isOk ? 1 : 2}`}: ${lost.length} requests failed`);
  }
  const sinceMs = attempts[0]?.beganMs ?? 0;
  const requests = clients.requests.filter(({ endedMs }) => endedMs >= sinceMs);
  const excused = requests.filter((one) => one.problem !== undefined && !lost.includes(one)).length;
  return {
    problems,
    summary: `${steps.join(" > ")}; ${requests.length} requests, ${excused} excused`,
    evidence: [...attempts.map(describeAttempt), "--- failed requests", ...describeRequests(lost)].join("\n"),
  };
}

function describeError(error: Error): string {
  return error instanceof BrokenLaw ? error.message : `set-up: ${error.message}`;
}

function describeAttempt({ beganMs, command, endedMs, isOk, output }: Attempt): string {
  return `--- ${clock(beganMs)} to ${clock(endedMs)}, ${isOk ? "ok" : "failed"}: ${command}\n${output.trimEnd()}`;
}

function describeRequests(requests: readonly Request[]): string[] {
  const titleOf = ({ front, kind, member, problem, version }: Request) =>
    `${kind} to ${front}${member === undefined ? "" : ` at ${member} (${version})`}: ${problem}`;
  return [...new Set(requests.map(titleOf))].map((title) => {
    const alike = requests.filter((one) => titleOf(one) === title);
    return `${clock(alike[0]!.beganMs)} to ${clock(alike.at(-1)!.endedMs)}: ${alike.length} x ${title}`;
  });
}

/** Local time, as in the agents' logs. */
function clock(atMs: number): string {
  return `${new Date(atMs).toTimeString().slice(0, 8)}.${Math.floor((atMs % 1_000) / 100)}`;
}
