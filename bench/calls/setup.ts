/** Nodes, processes and rounds for the benchmark of calls. */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { withUnit } from "../table.ts";

/** The built package, as users run it. */
export const library: typeof import("../../src/index.ts") = await import(
  new URL("../../dist/index.js", import.meta.url).href
);

const rounds = 5;

export async function startNode(seed = "") {
  let suspicions = 0;
  const count = (_level: string, line: string) => {
    if (/suspect/i.test(line)) suspicions++;
  };
  const node = await library.createSerf({
    nodeName: `node-${process.pid}`,
    bind: "127.0.0.1:0",
    join: seed === "" ? [] : [seed],
    tags: { "socket.io": "1" },
    memberlist: { keys: [new Uint8Array(32)] },
    logger: { enabled: (level) => level !== "DEBUG" && level !== "TRACE", log: count },
  });
  await node.joined;
  return { node, address: `127.0.0.1:${node.localMember.port}`, suspicions: () => suspicions };
}

export interface BenchServer {
  readonly child: ChildProcess;
  /** Of HTTPS or Socket.IO. */
  readonly port: number;
  /** Of its node. */
  readonly address: string;
}

/** Starts `server.ts`, which ends with this process. */
export async function startServer(...args: string[]): Promise<BenchServer> {
  const child = fork(new URL("server.ts", import.meta.url), args);
  child.once("exit", (code) => code === 0 || process.exit(1));
  return { child, ...(await once(child, "message"))[0] };
}

/** Resolves with the suspicions that the servers have logged. */
export async function stopServers(servers: readonly BenchServer[]): Promise<number> {
  let suspicions = 0;
  for (const { child } of servers) {
    child.send("suspicions");
    suspicions += (await once(child, "message"))[0];
  }
  for (const { child } of servers) child.disconnect();
  return suspicions;
}

/** Prints a row. Each function does some work, and resolves with the number of operations. One round warms up. */
export async function compare(what: string, width: number, ...sides: (() => Promise<number>)[]): Promise<void> {
  const rates = sides.map((): number[] => []);
  for (let round = 0; round <= rounds; round++)
    for (const [index, work] of sides.entries()) rates[index]!.push(await rateOf(work, width));
  const [ours = 0, reference = 0] = rates.map((all) => all.slice(1).sort((a, b) => a - b)[rounds >> 1]);
  console.log(`| ${what} | ${withUnit(ours, "")}| ${withUnit(reference, "")}| ${(ours / reference).toFixed(2)} |`);
}

async function rateOf(work: () => Promise<number>, width: number): Promise<number> {
  const startMs = performance.now();
  const repeat = async () => {
    let count = 0;
    while (performance.now() - startMs < 700) count += await work();
    return count;
  };
  const counts = await Promise.all(Array.from({ length: width }, repeat));
  return (1_000 * counts.reduce((sum, count) => sum + count)) / (performance.now() - startMs);
}
