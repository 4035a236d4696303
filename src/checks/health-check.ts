import type { CheckOptions } from "./options.ts";
import type { Finding, Probe } from "./probes.ts";

/** The end of an output in one line of a log or a report. */
const excerptLengthMax = 500;

/** The state in `serf plugin check status`. A service with a warning counts as up. */
export type CheckState = "up" | "warning" | "down";

/** One check. Derives the state of the service from the last results. */
export class HealthCheck<O extends CheckOptions = CheckOptions> {
  readonly name: string;
  readonly options: O;
  /** Undefined until the first result, which counts at once. */
  isUp: boolean | undefined;
  /** If its owner sets this, the first passed check counts at once, even after failures. That check clears it. */
  isNew = false;
  state: CheckState | undefined;
  /** The time of the last change of state, in milliseconds since 1970, and the result that caused it. */
  sinceMs = 0;
  reason = "";
  /** The last result, and its output. */
  result = "";
  output: string | undefined;
  /** When the last check began, in milliseconds since 1970. Undefined if it has failed. */
  passedMs: number | undefined;
  private readonly probe: Probe;
  /** The number of results in a row that contradict `isUp`. */
  private contradictions = 0;

  constructor(name: string, options: O, probe: Probe) {
    this.name = name;
    this.options = options;
    this.probe = probe;
  }

  /** Runs the check once. Resolves to whether the state has changed. */
  async look(wallClockMs: () => number): Promise<boolean> {
    const beganMs = wallClockMs();
    const finding = await this.probe();
    this.passedMs = finding.level === "failed" ? undefined : beganMs;
    this.result = finding.text;
    this.output = finding.output;
    this.weigh(finding.level !== "failed");
    const state = this.stateAfter(finding);
    if (state === this.state) return false;
    this.state = state;
    this.sinceMs = wallClockMs();
    this.reason = finding.text;
    return true;
  }

  private weigh(passes: boolean): void {
    this.contradictions = passes === this.isUp ? 0 : this.contradictions + 1;
    const needed = passes ? (this.isNew ? 1 : this.options.rise) : this.options.fall;
    this.isNew &&= !passes;
    if (this.isUp !== undefined && this.contradictions < needed) return;
    this.isUp = passes;
    this.contradictions = 0;
  }

  private stateAfter({ level }: Finding): CheckState {
    if (!this.isUp) return "down";
    // The option `fall` permits this failure, so the state stays.
    if (level === "failed") return this.state ?? "up";
    return level === "warning" ? "warning" : "up";
  }
}

/** Returns a result with the end of its output, on one line. */
export function explainResult({ result, output }: { readonly result: string; readonly output?: string | undefined }) {
  if (output === undefined) return result;
  const line = output.replace(/\s+/g, " ");
  return `${result} (output: ${line.length > excerptLengthMax ? `…${line.slice(-excerptLengthMax)}` : line})`;
}
