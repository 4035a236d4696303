import type { JoinResult } from "../../memberlist/sync/joiner.ts";

/** Each address with its reason, in one line. */
export function describeFailures({ failures }: JoinResult): string {
  if (failures.length === 0) return "no address to join";
  return failures.map(({ address, reason }) => `${address}: ${reason}`).join("; ");
}
