import type { CheckOptions } from "./options.ts";
import type { Probe, ProbeResult } from "./probes.ts";

/** The state in `serf plugin check status`. A service with a warning counts as up. */
export type CheckState = "up" | "warning" | "down";

/** One health check. It decides from its recent results whether the service is up, down or has a warning. */
export class HealthCheck<O extends CheckOptions = CheckOptions> {
  readonly name: string;
  readonly options: O;
  /** Undefined until one check has failed or `firstRise` checks have passed. */
  isUp: boolean | undefined;
  /** How many checks have passed since the last failure, or since `resetPasses`. */
  passesInRow = 0;
  state: CheckState | undefined;
  /** The time of the last change of state, in milliseconds since 1970, and the result that caused it. */
  sinceMs = 0;
  reason = "";
  /** The last result, and its output. While the service is down, both fields describe the last failure. */
  result = "";
  output: string | undefined;
  /** Whether `result` is that of an HTTP check that has passed by a redirect. */
  isRedirect = false;
  /** When the last check began, in milliseconds since 1970. Undefined if that check failed. */
  passedMs: number | undefined;
  private readonly probe: Probe;
  /** How many checks in a row a new service must pass to be up. After a failure, the option `rise` applies instead. */
  private readonly firstRise: number;
  private failuresInRow = 0;
  private lastFailure = "";
  /**
   * Whether the check in progress counts for `passesInRow` if it passes. False if it began before `resetPasses` was called.
   */
  private countsPass = true;

  constructor(name: string, options: O, probe: Probe, firstRise = 1) {
    this.name = name;
    this.options = options;
    this.probe = probe;
    this.firstRise = firstRise;
  }

  /** Whether the last `rise` checks have passed. */
  get hasEnoughPasses(): boolean {
    return this.passesInRow >= this.options.rise;
  }

  /** Resets `passesInRow`, so that only checks that begin from now on count. Does not change `state`. */
  resetPasses(): void {
    this.passesInRow = 0;
    this.countsPass = false;
  }

  /** Runs the check once. Resolves to whether the state has changed. */
  async runOnce(wallClockMs: () => number): Promise<boolean> {
    const beganMs = wallClockMs();
    this.countsPass = true;
    const finding = await this.probe();
    this.passedMs = finding.level === "failed" ? undefined : beganMs;
    if (finding.level === "failed") this.countFailure();
    else this.countPass();
    this.recordResult(finding);
    const state = this.stateAfter(finding);
    if (state === this.state) return false;
    this.state = state;
    this.sinceMs = wallClockMs();
    this.reason = finding.text;
    return true;
  }

  /**
   * Updates `result` and `output`. While the service is down, they keep the last failure even if a check passes,
   * because `result` is shown everywhere as the reason why the service is down.
   */
  private recordResult({ isRedirect, level, output, text }: ProbeResult): void {
    if (level === "failed") this.lastFailure = text;
    else if (this.isUp === false) {
      this.result = `${this.lastFailure}, and has since passed ${this.passesInRow} of ${this.options.rise} checks`;
      return;
    }
    this.result = text;
    this.output = output;
    this.isRedirect = isRedirect === true;
  }

  private countPass(): void {
    this.failuresInRow = 0;
    if (this.countsPass) this.passesInRow += 1;
    if (this.passesInRow >= (this.isUp === undefined ? this.firstRise : this.options.rise)) this.isUp = true;
  }

  private countFailure(): void {
    this.passesInRow = 0;
    this.failuresInRow += 1;
    if (this.isUp === undefined || this.failuresInRow >= this.options.fall) this.isUp = false;
  }

  private stateAfter({ level }: ProbeResult): CheckState | undefined {
    if (this.isUp === undefined) return undefined;
    if (!this.isUp) return "down";
    // Fewer than `fall` checks in a row have failed, so the state does not change yet.
    if (level === "failed") return this.state ?? "up";
    return level === "warning" ? "warning" : "up";
  }
}
