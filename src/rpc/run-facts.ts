/** Translates the codes and facts of runs to and from their wire format. A record of 1.1.0 has only sentences. */

import { causeOfReleasedReason, problemsOfReleasedText } from "../platform/released-texts.ts";
import { type ReplyCode, type RunCause, type RunProblem, resultCodes, stepCodes } from "../platform/run-codes.ts";
import { namedTargetsMax } from "./bodies/run-facts.ts";
import { type RunFacts, type RunRecord, statusOf } from "./runs.ts";

export type CauseFacts = NonNullable<RunRecord["Cause"]>;
export type EndingFacts = NonNullable<RunFacts["Ending"]>;

const replyCodes: readonly ReplyCode[] = [...resultCodes, ...stepCodes];

export function encodeCause({ by, check, code }: RunCause): CauseFacts {
  return {
    ...(by && { By: { From: by.from, Signer: by.signer, User: by.user } }),
    ...(check && { Check: { ...(check.output !== undefined && { Output: check.output }), Result: check.result } }),
    Code: code,
  };
}

/** Returns the code and the facts of a reply. A code of a later release is replaced by the reply's status. */
export function causeOfReply(reply: Pick<RunRecord, "Cause" | "Reason" | "Status">): RunCause<ReplyCode> {
  if (reply.Cause === undefined) return causeOfReleasedReason(reply.Status, reply.Reason);
  const { By, Check, Code } = reply.Cause;
  return {
    code: replyCodes.find((code) => code === Code) ?? statusOf(reply),
    ...(By && { by: { user: By.User, from: By.From, signer: By.Signer } }),
    ...(Check && { check: { result: Check.Result, ...(Check.Output !== undefined && { output: Check.Output }) } }),
  };
}

/** As `causeOfReply`, for a reply that becomes a target's result. */
export function causeOfResult(reply: Pick<RunRecord, "Cause" | "Reason" | "Status">): RunCause {
  const cause = causeOfReply(reply);
  return { ...cause, code: resultCodes.find((code) => code === cause.code) ?? statusOf(reply) };
}

export function encodeProblem(problem: RunProblem): NonNullable<EndingFacts["Problem"]> {
  return {
    Code: problem.code,
    ...(problem.code === "service-fault" && { Fault: problem.fault }),
    ...(problem.code === "missed" && { Nodes: problem.nodes.slice(0, namedTargetsMax) }),
  };
}

/** Returns the problem that the caller of a run has saved in a target's record, if there is one. */
export function problemOfRecord({ Ending, Problem: text }: RunFacts): RunProblem | undefined {
  if (Ending?.Problem === undefined) return problemsOfReleasedText(text)[0];
  const { Code: code, Fault: fault = "", Nodes: nodes = [] } = Ending.Problem;
  if (code === "service-fault") return { code, fault, text };
  if (code === "missed") return { code, nodes, text };
  return { code: code === "no-match" ? code : "other", text };
}
