import { SerfError } from "../base/errors.ts";
import { type Latency, latencyProblem } from "./latency.ts";

/** The faults and limits of a link. Shares are in [0, 1]. A fault set to 0 uses no random numbers and no time. */
export interface LinkConditions {
  /** The time in one direction. */
  readonly latency: Latency;
  /** The share of lost packets. `streamLoss` is the equivalent for streams. */
  readonly loss: number;
  /** The share of packets that arrive twice. */
  readonly duplication: number;
  /** The share of packets that are delayed by up to `reorderingMs`, so that later packets overtake them. */
  readonly reordering: number;
  readonly reorderingMs: number;
  /** Longer packets are sent in fragments. If one fragment is lost, the packet is lost. 0 means no limit. */
  readonly mtuBytes: number;
  /** True to drop packets that are longer than the MTU, as many firewalls do. */
  readonly dropsFragments: boolean;
  /** The bandwidth of a sender's link. Further traffic waits. 0 means no limit. */
  readonly bytesPerSecond: number;
  /** The length of the queue on a link with limited bandwidth. Packets that do not fit are lost. Streams wait. */
  readonly queueBytesMax: number;
  /** The share of stream segments that are sent again. The delay doubles with each attempt. */
  readonly streamLoss: number;
  /**
   * The share of streams that break after a random number of bytes. Half of the broken streams are reset. The others
   * stop without a notification.
   */
  readonly streamBreaks: number;
  /** The share of stream segments that are delayed by up to `streamStallMs`. */
  readonly streamStalls: number;
  readonly streamStallMs: number;
}

/** A network without faults. */
export const fairConditions: LinkConditions = {
  latency: 0.5,
  loss: 0,
  duplication: 0,
  reordering: 0,
  reorderingMs: 100,
  mtuBytes: 0,
  dropsFragments: false,
  bytesPerSecond: 0,
  queueBytesMax: 262_144,
  streamLoss: 0,
  streamBreaks: 0,
  streamStalls: 0,
  streamStallMs: 5_000,
};

const shares = ["loss", "duplication", "reordering", "streamLoss", "streamBreaks", "streamStalls"] as const;
const amounts = ["reorderingMs", "mtuBytes", "bytesPerSecond", "queueBytesMax", "streamStallMs"] as const;

/** Throws INVALID_OPTION if a condition is invalid. */
export function checkConditions(conditions: Partial<LinkConditions>): void {
  for (const name of shares) {
    const share = conditions[name];
    if (share !== undefined && !(share >= 0 && share <= 1)) fail(name, `must be from 0 to 1, is ${share}`);
  }
  for (const name of amounts) {
    const amount = conditions[name];
    if (amount !== undefined && !(Number.isFinite(amount) && amount >= 0))
      fail(name, `must be 0 or more, is ${amount}`);
  }
  const { latency, mtuBytes } = conditions;
  const problem = latency === undefined ? undefined : latencyProblem(latency);
  if (problem !== undefined) fail("latency", problem);
  if (mtuBytes !== undefined && mtuBytes > 0 && mtuBytes < 576)
    fail("mtuBytes", `must be 0 or at least 576, is ${mtuBytes}`);
}

function fail(name: string, problem: string): never {
  throw new SerfError("INVALID_OPTION", `condition "${name}" ${problem}`);
}
