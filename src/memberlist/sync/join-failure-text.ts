/**
 * Why a join has failed, as one line. `JoinFailure` and the RPC carry only this text, in the words of HashiCorp's
 * memberlist. So a command that gives advice has to recognize the cause by the text.
 */

import { endsWithDialFailure } from "../../base/go/dial-failure.ts";

const prefix = "Failed to join ";

export function joinFailureText(address: string, problem: string): string {
  return `${prefix}${address}: ${problem}`;
}

/** Whether the last line of an error is a `joinFailureText` for an address at which nothing listens. */
export function reportsRefusedJoin(error: string): boolean {
  const lastLine = error.trimEnd().split("\n").at(-1)!;
  return lastLine.includes(prefix) && endsWithDialFailure(lastLine, "ECONNREFUSED");
}
