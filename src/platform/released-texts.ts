/**
 * Derives codes and facts from the sentences of serf-ts 1.1.0. No other file may match a sentence of serf-ts.
 *
 * Use it only for a record without a code: one that 1.1.0 has sent or stored, or that an agent of 1.1.0 has forwarded,
 * which drops the fields that it does not know. The sentences here are those of that release, so they never change.
 */

import type { RefusalCode } from "../base/errors.ts";
import type { ProblemCode } from "./consumer-problem.ts";
import type { FailedCheck, ReplyCode, RunCaller, RunCause, RunProblem } from "./run-codes.ts";

/** For each status of a target, the reasons that have a code of their own. The first match counts. */
const reasonsByStatus: ReadonlyMap<string, readonly (readonly [RegExp, ReplyCode])[]> = new Map([
  ["ok", [[/^skipped: it has this version\./, "has-version"]]],
  [
    "skipped",
    [
      [/^skipped: it has this version\./, "has-version"],
      [/^dry run: has the handler$/, "would-run"],
      [/^held$/, "renewed"],
      [/^draining$/, "draining"],
      [/^released$/, "released"],
      [/^cancelled( by |$)/, "cancelled"],
      [/^interrupted$/, "interrupted"],
      [/^it came to match during the run$/, "joined-late"],
      [/^the connection to the local agent was lost$/, "agent-lost"],
      [/^stopped after [\d,]+ failures?$/, "too-many-failures"],
      [/^stopped, because /, "overtaken"],
      [/-min-available is/, "below-minimum"],
      [/^stopped after /, "blocked"],
    ],
  ],
  ["refused", [[/^no handler run:.*=SCRIPT$/s, "no-handler"]]],
  ["unreachable", [[/^marked as failed\. /, "was-down"]]],
  [
    "failed",
    [
      [/^(exit status \d+$|signal: )/, "script-failed"],
      [/^cancelled by /, "cancelled"],
      [/^(not healthy after|down again after its script:|its checks pass, but|the new instance) /, "unhealthy"],
    ],
  ],
  ["timeout", []],
  [
    "unknown",
    [
      [/^no record/, "no-record"],
      [/^(still running|draining|waits for its turn)$/, "under-way"],
      [/^cancelled by /, "cancelled"],
      [/^(contact was lost|not back after|the member is back|the agent restarted|the agent stopped)/, "lost"],
    ],
  ],
]);

/** Returns the code and the facts of a target's status and reason. */
export function causeOfReleasedReason(status: string, reason: string): RunCause<ReplyCode> {
  const reasons = reasonsByStatus.get(status);
  if (reasons === undefined) return causeOfReleasedReason("unknown", reason);
  const code = reasons.find(([pattern]) => pattern.test(reason))?.[1] ?? (status as ReplyCode);
  const canceller = /^cancelled by (.+?)(?:, but some processes still run.*)?$/s.exec(reason)?.[1];
  const check = failedCheckOfReleasedText(reason);
  return { code, ...(canceller && { by: callerOfReleasedName(canceller) }), ...(check && { check }) };
}

/** Returns the first failed health check that a reason describes. */
function failedCheckOfReleasedText(text: string): FailedCheck | undefined {
  const [, result, output] =
    / fails its check: (.+?)(?: \(output: (.*?)\))?(?:$|; \S+ fails its check: )/.exec(text) ?? [];
  return result === undefined ? undefined : { result, ...(output !== undefined && { output }) };
}

/** Takes apart the name of a caller, such as "claimed:ann@lb-1" or "ann (signed)". */
export function callerOfReleasedName(name: string): RunCaller {
  const [, user = "", from] = /^claimed:(?:([^@]*)@)?(.*)$/s.exec(name) ?? [];
  return from === undefined ? { user, from: "", signer: name.replace(/ \(signed\)$/, "") } : { user, from, signer: "" };
}

/** Returns the problems in the `problem` of a run: what its caller has reported, and then the missing reports. */
export function problemsOfReleasedText(text: string): RunProblem[] {
  const missing = /The run had (\d+) targets\. Only (\d+) reported it\.$/.exec(text);
  if (missing === null) return text === "" ? [] : [problemOfCaller(text)];
  return [
    ...problemsOfReleasedText(text.slice(0, missing.index).trimEnd()),
    { code: "missing-reports", targets: Number(missing[1]), reported: Number(missing[2]), text: missing[0] },
  ];
}

function problemOfCaller(text: string): RunProblem {
  const fault = text.split("the members have the version, but ")[1];
  if (fault !== undefined) {
    const reworded = fault.replace(/no member sees (\S+) work/g, "$1 fails from every member");
    return { code: "service-fault", fault: reworded, text };
  }
  const nodes = /^The run has missed (.+)\.$/s.exec(text)?.[1]?.split(", ");
  if (nodes !== undefined) return { code: "missed", nodes, text };
  if (text.startsWith("No members match")) return { code: "no-match", text };
  return { code: text.startsWith("No member that answered remembers") ? "no-record" : "other", text };
}

/** What the dashboard's history of 1.1.0 knows about a finished run. */
export interface ReleasedRunFacts {
  /** The number of targets by status. */
  readonly counts: Readonly<Record<string, number>>;
  readonly problems: readonly RunProblem[];
  /** The first target that was not ok. */
  readonly failure?: RunCause<ReplyCode> & { readonly node: string; readonly status: string; readonly reason: string };
}

/** Takes apart a run in that history. `summary` is such as "2 ok, 1 failed", and `reason` "web-1: exit status 3". */
export function factsOfReleasedSummary(summary: string, reason = ""): ReleasedRunFacts {
  const [head = "", listed = ""] = /^(\d[\d,]* \w+(?:, \d[\d,]* \w+)*)(?:\. |$)/.exec(summary) ?? [];
  const sizes = [...listed.matchAll(/(\d[\d,]*) (\w+)/g)];
  const counts = Object.fromEntries(sizes.map(([, size, status]) => [status!, Number(size!.replaceAll(",", ""))]));
  const facts = { counts, problems: problemsOfReleasedText(summary.slice(head.length)) };
  const [, node, why = ""] = /^(.+?): (.*)$/s.exec(reason) ?? [];
  // The history does not have the status of that target. 1.1.0 has chosen the target by its status, in this order.
  const status = ["failed", "timeout", "refused", "unreachable", "skipped"].find((one) => one in counts);
  if (node === undefined || status === undefined) return facts;
  return { ...facts, failure: { node, status, reason: why, ...causeOfReleasedReason(status, why) } };
}

/** Returns the code of an agent's error. */
export function refusalOfReleasedError(message: string): RefusalCode | undefined {
  if (message.startsWith("the node has not joined its cluster yet")) return "too-many-held-events";
  if (/^This node declares no service .* lists them$/s.test(message)) return "undeclared-service";
  return /^No plugin instance named .* shows all instances$/.test(message) ? "unknown-plugin-instance" : undefined;
}

/** Returns the code of the problem that a consumer reports in place of its routes. */
export function codeOfReleasedConsumerProblem(problem: string): ProblemCode {
  if (problem === "clients keep its answers for their TTL") return "dns";
  if (problem.startsWith("the plugin has failed")) return "plugin-failed";
  if (problem.startsWith("the plugin cannot use")) return "no-socket";
  if (problem.includes("the plugin is disabled")) return "plugin-disabled";
  return /the plugin is stopping| is not running: /.test(problem) ? "plugin-off" : "other";
}

/** Takes apart the fault of a plugin that does not run, such as "haproxy (waiting): PROBLEM". */
export function pluginOfReleasedFault(detail: string): { instance: string; state: string } | undefined {
  const [, instance, state] = /^(\S+) \((\w+)\)/.exec(detail) ?? [];
  return instance === undefined || state === undefined ? undefined : { instance, state };
}

/** Whether the result is that of a health check that passes again, but is still down. */
export function isReleasedResultOfRecovery(result: string): boolean {
  return /, and has since passed \d+ of \d+ checks$/.test(result);
}

/** Returns the kind of a statement in the dashboard's history, such as "were added". */
export function kindOfReleasedStatement(text: string) {
  if (/^(was|were) added/.test(text)) return "added";
  if (/^(was|were) removed/.test(text)) return "removed";
  if (/^(is|are) in maintenance/.test(text)) return "maintenance-began";
  return /^(is|are) out of maintenance/.test(text) ? "maintenance-ended" : "other";
}

/** Whether a stored outage was that of a service without instances. */
export function isReleasedCauseOfNoInstance(cause: string): boolean {
  return cause === "it has no instance";
}
