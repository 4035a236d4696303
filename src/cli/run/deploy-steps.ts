/** What each member of a deploy does, and why it waits. */

import type { RunPhase } from "../../rpc/runs.ts";

const askEveryMs = 1_000;
/** The line of progress names no more members. */
const askedMax = 3;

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

export class DeploySteps {
  /** Called with a line for each new step, and for each new result of a failing check. */
  onChange: ((line: string) => void) | undefined;
  private readonly askCheck: (node: string) => Promise<string>;
  private readonly healthTimeoutMs: number;
  private readonly steps = new Map<string, Step>();
  private readonly asked = new Set<Step>();

  constructor(askCheck: (node: string) => Promise<string>, healthTimeoutMs: number) {
    this.askCheck = askCheck;
    this.healthTimeoutMs = healthTimeoutMs;
  }

  /** "waiting" also stands for a member that has its result. */
  enter(node: string, phase: RunPhase): void {
    if (phase === this.steps.get(node)?.phase) return;
    this.steps.delete(node);
    if (phase === "waiting") return;
    const step = { phase, sinceMs: performance.now(), failure: "" };
    this.steps.set(node, step);
    this.onChange?.(`${node}: ${phaseTexts[phase]}`);
    if (phase === "checking" && this.asked.size < askedMax) void this.watchCheck(node, step);
  }

  end(): void {
    this.steps.clear();
  }

  /** Returns the words for a member that waits for its checks, such as "42s left, HTTP 503". */
  describeWait(node: string): string | undefined {
    const step = this.steps.get(node);
    if (step?.phase !== "checking") return undefined;
    const seconds = Math.max(0, Math.ceil((step.sinceMs + this.healthTimeoutMs - performance.now()) / 1000));
    return [`${seconds}s left`, step.failure].filter(Boolean).join(", ");
  }

  private async watchCheck(node: string, step: Step): Promise<void> {
    this.asked.add(step);
    const lasts = () => this.steps.get(node) === step;
    for (;;) {
      await new Promise((resolve) => setTimeout(resolve, askEveryMs).unref());
      // The deploy does not depend on this answer.
      const failure = lasts() ? await this.askCheck(node).catch(() => step.failure) : "";
      if (!lasts()) break;
      const isNews = failure !== "" && headOf(failure) !== headOf(step.failure);
      step.failure = failure;
      if (isNews) this.onChange?.(`${node}: ${phaseTexts.checking}, ${this.describeWait(node)}`);
    }
    this.asked.delete(step);
  }
}

/** Leaves out the count of passes, which differs in each result. */
function headOf(result: string): string {
  return result.split(", ")[0]!;
}
