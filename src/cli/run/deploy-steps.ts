/** For the progress display of a deploy: tracks each member's step, and the reason why the member waits. */

import { isReleasedResultOfRecovery } from "../../platform/released-texts.ts";
import type { CheckView } from "../../rpc/checks.ts";
import type { RunPhase } from "../../rpc/runs.ts";

const checkPollMs = 1_000;
/** The maximum number of members whose checks are polled at once. The progress line shows no more names than this. */
const polledMembersMax = 3;

const phaseTexts: Readonly<Record<Exclude<RunPhase, "waiting">, string>> = {
  draining: "draining",
  running: "running the script",
  restarting: "waiting for its agent",
  checking: "waiting for its checks",
};

interface Step {
  readonly phase: keyof typeof phaseTexts;
  readonly sinceMs: number;
  /** The last result of a failing check, or "". */
  failure: string;
}

type FetchFailingCheck = (node: string) => Promise<CheckView | undefined>;

export class DeploySteps {
  /** Called with a line for each new step, and for each new result of a failing check. */
  onChange: ((line: string) => void) | undefined;
  healthTimeoutMs: number;
  private readonly fetchFailingCheck: FetchFailingCheck;
  private readonly steps = new Map<string, Step>();
  private readonly polledSteps = new Set<Step>();

  constructor(fetchFailingCheck: FetchFailingCheck, healthTimeoutMs: number) {
    this.fetchFailingCheck = fetchFailingCheck;
    this.healthTimeoutMs = healthTimeoutMs;
  }

  /** Records that a member has entered a phase. Pass "waiting" also for a member that has finished. */
  enter(node: string, phase: RunPhase): void {
    if (phase === this.steps.get(node)?.phase) return;
    this.steps.delete(node);
    if (phase === "waiting") return;
    const step = { phase, sinceMs: performance.now(), failure: "" };
    this.steps.set(node, step);
    this.onChange?.(`${node}: ${phaseTexts[phase]}`);
    if (phase === "checking" && this.polledSteps.size < polledMembersMax) void this.watchCheck(node, step);
  }

  end(): void {
    this.steps.clear();
  }

  /** Describes the wait of a member for its checks, such as "42s left, HTTP 503". Undefined in any other phase. */
  describeWait(node: string): string | undefined {
    const step = this.steps.get(node);
    if (step?.phase !== "checking") return undefined;
    const seconds = Math.max(0, Math.ceil((step.sinceMs + this.healthTimeoutMs - performance.now()) / 1000));
    return [`${seconds}s left`, step.failure].filter(Boolean).join(", ");
  }

  private async watchCheck(node: string, step: Step): Promise<void> {
    this.polledSteps.add(step);
    const isCurrentStep = () => this.steps.get(node) === step;
    let last: CheckView | undefined;
    let printed = "";
    for (;;) {
      await new Promise((resolve) => setTimeout(resolve, checkPollMs).unref());
      // The result is only for display, so a failed request keeps the last result.
      last = isCurrentStep() ? await this.fetchFailingCheck(node).catch(() => last) : undefined;
      if (!isCurrentStep()) break;
      const { result = "", isRecovering = isReleasedResultOfRecovery(result) } = last ?? {};
      step.failure = result;
      if (result === "") printed = "";
      // The result of a recovering check counts its passes, which would print a new line for each pass.
      if (result === printed || (isRecovering && printed !== "")) continue;
      printed = result;
      this.onChange?.(`${node}: ${phaseTexts.checking}, ${this.describeWait(node)}`);
    }
    this.polledSteps.delete(step);
  }
}
