import type { RunStatus } from "../../rpc/runs.ts";

/**
 * Selects members by RE2 expressions that match the whole value. Leave both out to select all members. A run refuses an
 * empty list or expression, and `tags: {}` without `nodes`.
 */
export interface RunTargets {
  /** The name must match one of these. Each must match a member. */
  readonly nodes?: readonly string[];
  /** The tags must match all of these. "^$" selects members that lack a tag. */
  readonly tags?: Readonly<Record<string, string | readonly string[]>>;
}

/** The options of a run. Times are at most 24 hours. */
export interface RunOptions extends RunTargets {
  /** The size of a batch: a number, or a share of the live targets. By default, all targets are one batch. */
  readonly batch?: number | `${number}%` | undefined;
  /** The time between two batches. */
  readonly pauseMs?: number | undefined;
  /** Stops each script after this time, or at its handler's `timeout` if that is shorter. 0 sets no limit. */
  readonly timeoutMs?: number | undefined;
  /** No more scripts start when more targets than this are not ok. Default: 0 with `batch`, otherwise no limit. */
  readonly maxFailures?: number | undefined;
  /** A target is ok only when its checks have passed again after its script. */
  readonly waitHealthy?: boolean | undefined;
  /** The time limit of `waitHealthy` for each target. Default: one minute. */
  readonly healthTimeoutMs?: number | undefined;
  /** Runs nothing. Targets that would run are "skipped", and the report is ok if all would. */
  readonly dryRun?: boolean | undefined;
  /** The caller's name in the logs of the agents. Default: the user of this process. */
  readonly user?: string | undefined;
  /** Starts no more scripts, and waits for the running ones. */
  readonly stopSignal?: AbortSignal | undefined;
  /** Resolves the run at once. Running scripts continue, and their status is "unknown". */
  readonly signal?: AbortSignal | undefined;
  /**
   * Receives progress and live output. While a promise that it returns is pending, no more is read from the agent. If
   * it throws or rejects, the run ends as with `signal`.
   */
  readonly onProgress?: ((progress: RunProgress) => unknown) | undefined;
}

/** A step of a run. "targets" comes first, and each target has one "result". "checking": it waits for its checks. */
export type RunProgress =
  | { readonly kind: "targets"; readonly id: string; readonly nodes: readonly string[] }
  | { readonly kind: "started" | "checking"; readonly node: string }
  | { readonly kind: "output"; readonly node: string; readonly text: string }
  | { readonly kind: "result"; readonly result: RunResult };

/** The result of one target. */
export interface RunResult {
  readonly node: string;
  readonly status: RunStatus;
  /** Undefined unless the script exited by itself. */
  readonly exitCode: number | undefined;
  /** Why the status is not "ok", such as "exit status 3". */
  readonly reason: string;
  /** Standard output and standard error: the last 1 MiB, or an equal share of 32 MiB for more than 32 targets. */
  readonly output: string;
  /** Whether the beginning of the output is missing. */
  readonly outputCut: boolean;
  /** The time of the script and of the wait for checks. 0 if it is not known. */
  readonly durationMs: number;
}

/** The results of a run. */
export interface RunReport {
  readonly id: string;
  /** True only if there was a target, all targets are ok, and there is no `problem`. */
  readonly ok: boolean;
  /** A problem of the whole run, such as that no member matches. Otherwise empty. */
  readonly problem: string;
  /** Sorted by name. */
  readonly results: readonly RunResult[];
}
