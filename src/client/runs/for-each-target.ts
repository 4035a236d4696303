import { forEachLimited } from "../../host/for-each-limited.ts";

/** The most targets that are asked at the same time. Each request uses a file descriptor of the local agent. */
const targetsAtOnceMax = 128;

/** Calls `work` for the nodes in order, for a limited number at a time. */
export function forEachTarget<T>(nodes: readonly T[], work: (node: T) => Promise<void>): Promise<void> {
  return forEachLimited(nodes, targetsAtOnceMax, (node) => work(node));
}
