/** Nodes, processes and rounds for the benchmark of calls. */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { distributionOf } from "../../src/simulator/statistics.ts";
import { median } from "../../test/support/measuring/median.ts";
import { withUnit } from "../support/table.ts";

/** The built package, as users run it. */
export const library: typeof import("../../src/index.ts") = await import(
  new URL("../../dist/index.js", import.meta.url).href
);

const same = (bytes: Buffer) => bytes;
/** Without Protocol Buffers, so that all sides carry the same bytes and encode nothing. */
export const grpcEcho = {
  path: "/bench.Echo/Echo",
  requestStream: false,
  responseStream: false,
  requestSerialize: same,
  requestDeserialize: same,
  responseSerialize: same,
  responseDeserialize: same,
};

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
  readonly grpcPort: number;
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

/** Does some work, and resolves with the number of operations. */
type Work = () => Promise<number>;

/** Prints a row for each reference. `width` loops run at once, each with `atATime / width` operations. One round warms up. */
export async function compare(
  what: string,
  atATime: number,
  width: number,
  ours: Work,
  references: Record<string, Work>,
  rounds = 5,
) {
  const sides = [ours, ...Object.values(references)];
  const all = sides.map((): Round[] => []);
  for (let round = 0; round <= rounds; round++)
    for (const [index, work] of sides.entries()) all[index]!.push(await measure(work, width));
  const [own, ...others] = all.map(summarize);
  for (const [index, name] of Object.keys(references).entries()) {
    const ratio = (own!.rate / others[index]!.rate).toFixed(2);
    console.log(`| ${what}, beside ${name} | ${atATime} | ${own!.text} | ${others[index]!.text} | ${ratio} |`);
  }
}

interface Round {
  readonly rate: number;
  readonly timesMs: readonly number[];
}

function summarize([_warmUp, ...counted]: readonly Round[]) {
  const rate = median(counted.map((round) => round.rate));
  const { p99 } = distributionOf(counted.flatMap((round) => round.timesMs))!;
  return { rate, text: `${withUnit(rate, "")}(${Number(p99.toPrecision(2))} ms)` };
}

async function measure(work: Work, width: number): Promise<Round> {
  const startMs = performance.now();
  const timesMs: number[] = [];
  let count = 0;
  const repeat = async () => {
    for (let beganMs = startMs; beganMs - startMs < 700;) {
      const done = await work();
      const nowMs = performance.now();
      count += done;
      timesMs.push(nowMs - beganMs);
      beganMs = nowMs;
    }
  };
  await Promise.all(Array.from({ length: width }, repeat));
  return { rate: (1_000 * count) / (performance.now() - startMs), timesMs };
}
