/**
 * The vocabulary of the command `cutover`, by which the script of a deploy leads it from the old instances to the new.
 *
 *     holding ── share ──► sharing ── drain ──► draining ── finish ──► done
 *        ▲                    │                    │
 *        └───── retreat ──────┴────────────────────┘
 */

import type { ListedInstance } from "../base/cluster/service-instance.ts";

/**
 * - `holding`: the new instances stay out of their pools.
 * - `sharing`: old and new instances serve.
 * - `draining`, `done`: the old instances are out of their pools. After `done`, the script may stop them.
 */
export type CutoverPhase = (typeof cutoverPhases)[number];
export const cutoverPhases = ["holding", "sharing", "draining", "done"] as const;

/** "look" changes nothing. "begin" and "retreat" first read the containers anew. */
export type CutoverStep = (typeof cutoverSteps)[number];
export const cutoverSteps = ["begin", "look", "share", "drain", "finish", "retreat"] as const;

/** How the old instances are drained, as the caller of the deploy has asked. */
export interface CutoverTimes {
  /** False for `-drain 0`. */
  readonly asks: boolean;
  readonly minimumMs: number;
  readonly requestsMs: number;
}

/** The answer to every step. */
export interface CutoverStatus {
  /** Absent if the deploy replaces its instances in place. Then only "begin" and "look" have a meaning. */
  readonly plan?: CutoverTimes & { readonly phase: CutoverPhase };
  readonly node: string;
  readonly service: string;
  readonly healthMs: number;
  /** The deploy has `-force`. Absent before 0.7.0. */
  readonly isForced?: boolean;
  /** No deploy of the service has succeeded on this member. Absent before 0.7.0. */
  readonly isFirst?: boolean;
  readonly old: readonly ListedInstance[];
  readonly fresh: readonly ListedInstance[];
  /** The keys of those among both whose check fails. Their health may only show the drain. Absent before 0.7.0. */
  readonly down?: readonly string[];
  /** Where the balancers of the last cutover took their clients. It counts for those that announce no tag. */
  readonly formerFronts: readonly { readonly member: string; readonly address: string; readonly port: number }[];
  /** Why the new instances cannot take over yet, or "". */
  readonly problem: string;
  /** A new instance is gone or down. Otherwise `problem` only says that checks are under way, as after a restart of the agent. */
  readonly hasFailed: boolean;
  /** The caller of the deploy wants the old instances to stay. `problem` says why. */
  readonly isRecalled?: boolean;
  /** What is wrong with containers or programs, or "". Only after "begin" and "retreat". */
  readonly sourceProblem: string;
}
