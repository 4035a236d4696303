/** A test cluster for calls and streams. Its first nodes are a and b. */

import { onTestFinished } from "vitest";
import type { CreateSerfOptions, SerfError, SerfNode } from "../../src/index.ts";
import { createTestCluster } from "../../src/testing/index.ts";

export async function setUp(count = 2, options: CreateSerfOptions = {}, seed = 1) {
  const memberlist = { keys: [new Uint8Array(16)] };
  const nodes = Array.from({ length: count }, (_, index) => ({
    nodeName: "ab"[index] ?? `n${index}`,
    memberlist,
    ...options,
  }));
  const cluster = await createTestCluster({ nodes, seed });
  onTestFinished(() => cluster.close());
  const sleep = (ms: number) => new Promise<void>((resolve) => cluster.network.after(ms, resolve));
  return { cluster, a: cluster.nodes[0]!, b: cluster.nodes[1]!, sleep };
}

export const outcome = (work: Promise<unknown>) => work.then(String, (error: SerfError) => error.code);
export const times = <T>(length: number, make: (index: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, index) => make(index)));

/** Serves "hang", which never answers. Returns the signals of its calls. */
export function serveHang(node: SerfNode): AbortSignal[] {
  const signals: AbortSignal[] = [];
  node.serve("hang", ({ signal }) => new Promise<void>(() => signals.push(signal)));
  return signals;
}
