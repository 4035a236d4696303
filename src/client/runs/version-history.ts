/** Reads from the deploys of one service which versions were introduced or left, and which member has which. Pure. */

import { kindOfResult } from "../../rpc/run-replies.ts";
import type { RunReport } from "./types.ts";

/** A run, from a report or from the members' lists. */
export interface PastRun extends Pick<RunReport, "id" | "name" | "state"> {
  readonly deploy?: RunReport["deploy"] | undefined;
  readonly results: readonly { readonly node: string; readonly status: string; readonly reason: string }[];
}

/** What a deploy has done, or tried to do, on one member. `previous` is undefined if it is unknown or the same. */
interface Change {
  readonly run: PastRun;
  readonly node: string;
  readonly isOk: boolean;
  readonly previous: string | undefined;
  readonly version: string;
}

/** A deploy that has changed a version, or has tried to. */
export interface Move {
  readonly run: PastRun;
  /** The version that a rollback undoes. That is the deployed one, unless the deploy is itself a rollback. */
  readonly undone: string;
}

export class VersionHistory {
  /** The newest first. */
  readonly moves: Move[] = [];
  /**
   * The versions whose deploy was a return for some members, and a step forward for others. That happens after a hotfix
   * has replaced a canary, but also in a rollback to a version that a member has missed. They count as a step forward.
   */
  readonly disputed = new Set<string>();
  /** For each version: the versions that it has replaced on any member, directly or not. */
  private readonly replaced = new Map<string, Set<string>>();
  /** By member, the oldest first. */
  private readonly changes = new Map<string, Change[]>();

  /** `deploys` has the newest first. */
  constructor(deploys: readonly PastRun[]) {
    for (const run of deploys.toReversed()) this.add(run);
  }

  /** Returns the members whose last successful deploy, or an attempt since then, has this version. */
  membersWith(version: string): string[] {
    return [...this.changes].flatMap(([node, changes]) => {
      const lastOk = changes.findLastIndex(({ isOk }) => isOk);
      return changes.slice(Math.max(0, lastOk)).some((one) => one.version === version) ? node : [];
    });
  }

  /** Returns the version that a member has last got, or failed to get. */
  lastOf(node: string): string | undefined {
    return this.changes.get(node)?.at(-1)?.version;
  }

  hasRun(node: string, version: string): boolean {
    return this.changes.get(node)?.some((one) => one.previous === version) === true;
  }

  /** Whether any member is past this version, as a canary is. */
  isOvertaken(version: string): boolean {
    return [...this.changes.keys()].some((node) => this.precedes(version, this.lastOf(node)!));
  }

  /** Returns the last change that has brought a member to this version from an earlier one. */
  arrivalOf(node: string, version: string): Change | undefined {
    return this.changes.get(node)?.findLast((one) => one.version === version && this.precedes(one.previous, version));
  }

  /** Whether `later` has replaced `earlier` on any member, directly or not. */
  precedes(earlier: string | undefined, later: string): boolean {
    return earlier !== undefined && this.replaced.get(later)?.has(earlier) === true;
  }

  /** If the run is a rollback, returns the version that it leaves. Records a dispute. */
  private findAbandoned(run: PastRun, changes: readonly Change[]): string | undefined {
    const { version } = run.deploy!;
    // After a failed attempt, a member still reports the version from before it. So the attempt is looked up here.
    const left = changes.flatMap(({ node, previous }) => previous ?? this.lastOf(node) ?? []);
    const abandoned = left.find((one) => this.precedes(version, one));
    if (abandoned === undefined) return undefined;
    this.disputed.delete(abandoned);
    if (run.results.every(({ node }) => this.hasRun(node, version) || !this.arrivalOf(node, abandoned)))
      return abandoned;
    this.disputed.add(version);
    this.replaced.get(abandoned)!.delete(version);
    return undefined;
  }

  private add(run: PastRun): void {
    const changes = changesOf(run);
    if (changes.length === 0) return;
    const { version } = run.deploy!;
    const abandoned = this.findAbandoned(run, changes);
    const previous = new Set(changes.flatMap((one) => one.previous ?? []));
    if (abandoned !== undefined || previous.size > 0 || !this.replaced.has(version))
      this.moves.unshift({ run, undone: abandoned ?? version });

    const earlier = [...previous].filter((one) => !this.precedes(version, one));
    const inherited = [version, ...earlier].flatMap((one) => [...(this.replaced.get(one) ?? [])]);
    this.replaced.set(version, new Set([...earlier, ...inherited]));
    for (const change of changes) this.changes.set(change.node, [...(this.changes.get(change.node) ?? []), change]);
  }
}

/** Returns a change for each member that had the version, or on which the deploy's script may have run. */
function changesOf(run: PastRun): Change[] {
  const { former = {}, version } = run.deploy!;
  const previous = new Map(Object.entries(former));
  return run.results
    .filter((result) => ["ended", "has-version", "unknown", "no-record"].includes(kindOfResult(result)))
    .map(({ node, status }) => ({ run, node, isOk: status === "ok", previous: previous.get(node), version }));
}
