import type { ChannelFailure } from "../../memberlist/channels/channel.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { CheckedWorld, Checker, CheckerFactory, MadeCall, Report } from "./checker.ts";
import { countDelivery, type Deliveries } from "./deliveries.ts";

interface Progress {
  readonly atMs: number;
  isServed: boolean;
  /** Undefined while the call is open. */
  outcome?: ChannelFailure["kind"] | "complete";
}

/** After these failures, a caller may safely repeat its call. */
const withoutEffect: readonly unknown[] = ["unreachable", "unsupported", "no-service", "busy", "refused"];

/**
 * Checks calls:
 * - Only the named member serves a call, at most once, and not if the caller is told that nothing was sent.
 * - Each call ends once. If it is complete, the caller has the right answer.
 * - A call in a calm cluster is complete.
 */
class Calls implements Checker {
  readonly name = "calls";
  private readonly world: CheckedWorld;
  private readonly report: Report;
  private readonly calls = new Map<MadeCall, Progress>();
  private readonly counts: Deliveries = { required: 0, excused: {} };

  constructor(world: CheckedWorld, report: Report) {
    this.world = world;
    this.report = report;
  }

  callMade(call: MadeCall): void {
    this.calls.set(call, { atMs: this.world.nowMs, isServed: false });
  }

  callServed(call: MadeCall, by: SimulatedNode): void {
    const progress = this.calls.get(call)!;
    if (by.name !== call.callee.name) this.report(`served a call for ${call.callee.name}`, by);
    if (progress.isServed) this.report(`served a call of ${call.caller.name} twice`, by);
    progress.isServed = true;
    this.checkEffect(call, progress);
  }

  callEnded(call: MadeCall, failure: ChannelFailure | undefined, isAnswered: boolean): void {
    const { callee, caller } = call;
    const progress = this.calls.get(call)!;
    if (progress.outcome !== undefined) this.report(`its call to ${callee.name} ended twice`, caller);
    progress.outcome = failure?.kind ?? "complete";
    if (failure === undefined && !isAnswered) this.report(`its call to ${callee.name} has a wrong answer`, caller);
    this.checkEffect(call, progress);
    const isCalm = this.world.calmSinceMs <= progress.atMs && callee.isUp;
    const excuse = !isCalm ? "made during faults" : call.giveUpMs === undefined ? undefined : "the caller gives up";
    const isRequired = excuse === undefined;
    countDelivery(this.counts, excuse, failure === undefined);
    if (isRequired && failure !== undefined)
      this.report(`its call to ${callee.name} failed in a calm cluster: ${failure.detail}`, caller);
  }

  unsettled(): string | undefined {
    for (const [{ callee, caller }, { outcome }] of this.calls)
      if (outcome === undefined && caller.isUp) return `a call of ${caller.name} to ${callee.name} has not ended`;
    return undefined;
  }

  deliveries(): Deliveries {
    return structuredClone(this.counts);
  }

  private checkEffect({ callee, caller }: MadeCall, { isServed, outcome }: Progress): void {
    if (isServed && withoutEffect.includes(outcome))
      this.report(`its call ended as ${outcome}, but ${callee.name} served it`, caller);
  }
}

export const calls: CheckerFactory = { name: "calls", create: (world, report) => new Calls(world, report) };
