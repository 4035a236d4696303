/** Fetches the checks of another member. The answer is JSON. */

import { utf8Decode, utf8Encode } from "../../base/bytes.ts";
import { noProblem, SerfError } from "../../base/errors.ts";
import type { Timers } from "../../base/host.ts";
import { type CheckView, readChecks, withoutOutput } from "../../rpc/checks.ts";
import type { Serf } from "../../serf/serf.ts";
import { answerQuestion, askQuestion, type Question, type Reply } from "../../services/question.ts";

const checksQuestion: Question = {
  name: "checks",
  channelsMax: 16,
  answerBytesMax: 8 * 1024 * 1024,
  answerMsMax: 5_000,
};

export function serveChecks(serf: Serf, checks: () => Promise<readonly CheckView[]>): void {
  answerQuestion(serf, checksQuestion, async (_, mayBeStranger) => {
    const all = await checks();
    return utf8Encode(JSON.stringify(mayBeStranger ? all.map(withoutOutput) : all));
  });
}

export async function askForChecks(serf: Serf, timers: Timers, node: string): Promise<readonly CheckView[]> {
  const member = serf.memberlist.member(node);
  if (member === undefined) throw new SerfError("UNKNOWN_MEMBER", `no live member is named ${node}`);
  const reply = await new Promise<Reply>((resolve) => askQuestion({ serf, timers }, member, checksQuestion, resolve));
  const checks = "answer" in reply ? readChecks(utf8Decode(reply.answer)) : undefined;
  if (checks !== undefined) return checks;
  const { problem, isUnknown } = "problem" in reply ? reply : { problem: noProblem, isUnknown: false };
  if (isUnknown) throw new SerfError("NOT_SUPPORTED", `${node} does not report its checks to other members`);
  throw new SerfError("SEND_FAILED", `cannot get the checks of ${node}: ${problem || "the answer is invalid"}`);
}
