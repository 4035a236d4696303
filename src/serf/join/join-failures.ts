import { publicSeed } from "../../memberlist/sync/join-address.ts";
import type { JoinResult } from "../../memberlist/sync/joiner.ts";

/** Returns one line with each address that could not be joined, and the reason. */
export function describeFailures({ failures }: JoinResult): string {
  if (failures.length === 0) return "no address to join";
  return failures.map(({ address, reason }) => `${publicSeed(address)}: ${reason}`).join("; ");
}
