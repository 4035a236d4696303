/** Takes the steps that `nextStep` chooses, and remembers which inputs have worked. It has no I/O of its own. */

import { messageOf } from "../../base/errors.ts";
import { digestOf } from "../members/members-file.ts";
import { type BalancerDriver, type ConfigCheckResult, ReloadRefused } from "./driver.ts";
import { type Candidate, type Inputs, nextStep, type Step } from "./next-step.ts";

/**
 * After a failed reload, the same change is not retried for this multiple of the reload's duration: 20 s after a reload
 * that took 2 s. No server can be drained during a reload, so constant retries would delay every deploy.
 */
const pauseFactor = 10;

/** The reconciler's saved state, which survives a restart of the agent. */
export interface ReconcilerState<O = object> {
  readonly applied?: Inputs<O> | undefined;
  /** The hash of the text that was written last. */
  readonly digest?: string | undefined;
  /** The change under way. It is saved before the write, and removed when the balancer has loaded the file. */
  readonly pending?: PendingChange<O> | undefined;
}

interface PendingChange<O> {
  readonly inputs?: Inputs<O> | undefined;
  /** Whether the new text stays in the file if the reload does not reach the balancer. */
  readonly mayStay: boolean;
  /** The last text that the balancer has loaded. */
  readonly loadedText: string;
  /** The balancer's worker process before the write. Any later worker has read the new file. */
  readonly worker?: number | undefined;
}

/** The I/O of a reconciler: the load balancer, its file, and the saved state. */
export interface ReconcilerIo<O> {
  readonly driver: Pick<BalancerDriver, "setServers" | "reload" | "whyBlocked" | "findWorker"> & {
    readonly process: { readonly isRunning: boolean };
  };
  render(inputs: Inputs<O>): Promise<string>;
  read(): Promise<string | undefined>;
  /** Checks the text, calls `prepare`, and replaces the file. If it rejects, the file is unchanged. */
  write(text: string, hasWorked: boolean, prepare: (verdict: ConfigCheckResult) => Promise<void>): Promise<void>;
  /** Saves the state for the next start. Never rejects. */
  save(state: ReconcilerState<O>): Promise<void>;
  nowMs(): number;
}

/**
 * What to try if the candidate `wanted` fails: the applied inputs and then the previous file ("all"), only the previous
 * file, or nothing. next-step.ts explains the candidates.
 */
export type Fallback = "all" | "previous" | "none";

/** Brings a load balancer and its file up to date. Calls of its methods must not overlap. */
export class Reconciler<O> {
  state: ReconcilerState<O>;
  /** The text that the balancer serves, as far as that is known. */
  runningText: string;
  /**
   * The reason why the next update must reload. While it is set, the balancer may serve another text than
   * `runningText`.
   */
  whyReload: string | undefined;
  private fileText: string | undefined;
  private pause: { readonly failed: Candidate<O>; readonly untilMs: number } | undefined;
  private readonly io: ReconcilerIo<O>;

  constructor(io: ReconcilerIo<O>, state: ReconcilerState<O>, file: string | undefined) {
    this.io = io;
    this.state = state;
    this.runningText = state.pending?.loadedText ?? file ?? "";
  }

  /** Takes steps until none is left, and records their outcome and error in `wanted`. Never rejects. */
  async update(wanted: Candidate<O>, fallback: Fallback = "all") {
    await this.detectOutsideChanges();
    const { process } = this.io.driver;
    const inputs = fallback === "all" ? this.state.applied : undefined;
    const applied: Candidate<O> | undefined = inputs && (haveSameJson(inputs, wanted.inputs) ? wanted : { inputs });
    const text = this.state.pending?.loadedText ?? this.fileText ?? "";
    const hasPrevious = process.isRunning || text !== "";
    const previous = fallback !== "none" && hasPrevious ? { text } : undefined;
    for (;;) {
      const { fileText, unconfirmedChange } = this;
      const step = nextStep({
        isRunning: process.isRunning,
        file: fileText,
        unconfirmedChange,
        wanted,
        applied,
        previous,
      });
      if (step === undefined) break;
      await this.runStep(step, applied);
    }
    return {
      isInFile: wanted.text !== undefined && wanted.text === this.fileText,
      hasCurrentServers:
        wanted.outcome === "loaded" || applied?.outcome === "loaded" || applied?.hasAcceptedServers === true,
    };
  }

  /**
   * Gives the running balancer the servers of the rendered text, without writing the file. Resolves to false, and
   * changes nothing, if `render` fails or the plugin is not sure which configuration the balancer has loaded.
   */
  async addServers(render: () => Promise<string>): Promise<boolean> {
    const isStateKnown = this.state.pending === undefined && this.whyReload === undefined;
    if (!isStateKnown || !this.io.driver.process.isRunning) return false;
    const text = await render().catch(() => undefined);
    if (text !== undefined) this.whyReload = await this.setServers(text, false).catch(messageOf);
    return text !== undefined;
  }

  /**
   * The pending change, if it has new options, a new template or new certificates. Undefined if only servers change.
   */
  private get unconfirmedChange(): PendingChange<O> | undefined {
    return haveSameJson(this.state.pending?.inputs, this.state.applied) ? undefined : this.state.pending;
  }

  /**
   * Reads the file, and finds out whether the balancer has loaded a pending change. An operator may have reloaded the
   * balancer, or the agent may have exited during that change.
   */
  private async detectOutsideChanges(): Promise<void> {
    const { driver, read } = this.io;
    this.fileText = await read().catch(() => undefined);
    const { pending, digest } = this.state;
    const isOwn = digestOf(this.fileText ?? "") === digest;
    if (digest !== undefined && !isOwn) this.whyReload = "another program has changed the file";
    if (pending === undefined || !driver.process.isRunning) return;
    const worker = pending.worker && (await driver.findWorker?.());
    if (worker && worker === pending.worker) return;
    if (worker && isOwn) await this.recordLoaded(pending.inputs, this.fileText ?? "");
    else this.whyReload = "the last change was not confirmed";
  }

  private async runStep([kind, one]: Step<O>, applied: Candidate<O> | undefined): Promise<void> {
    try {
      if (kind === "render") one.text = await this.io.render(one.inputs!);
      else if (kind === "write") await this.write(one, applied);
      else if (kind === "load") await this.load(one);
      else one.hasAcceptedServers = (await this.setServers(one.text!, true)) === undefined;
    } catch (error) {
      one.error = error;
      if (error instanceof ReloadRefused) one.outcome = "refused";
      else one.outcome = kind === "load" ? "undelivered" : "unwritten";
    }
  }

  private async write(one: Candidate<O>, applied: Candidate<O> | undefined): Promise<void> {
    const { io, state } = this;
    const { inputs, text = "" } = one;
    const hasWorked = one === applied || inputs === undefined;
    if (!hasWorked && this.unconfirmedChange === undefined) await this.throwIfLikelyToFail(one);
    let next = state;
    await io.write(text, hasWorked, async ({ isComplete = false, isStopped = false }) => {
      // Decide whether the text stays in the file if the reload does not reach the balancer. It stays if it has passed
      // a complete check. After an incomplete check, it stays only if the balancer is stopped and an operator has asked
      // for the change, because the balancer may need that change to start.
      const isRequested = one.isRequested || (haveSameJson(state.pending?.inputs, inputs) && state.pending!.mayStay);
      const mayStay = isComplete || (isStopped && isRequested);
      const loadedText = state.pending?.loadedText ?? this.fileText ?? "";
      const pending = { inputs, mayStay, loadedText, worker: await io.driver.findWorker?.() };
      next = { ...state, digest: digestOf(text), pending };
      await io.save(next);
    });
    this.state = next;
    this.fileText = text;
    // The file no longer has the applied text. Reset that candidate, so that `nextStep` writes and loads it again if
    // the new text fails.
    if (!hasWorked && applied) Object.assign(applied, { outcome: undefined, hasAcceptedServers: undefined });
  }

  /**
   * Throws if the same change has failed a moment ago, or needs an address that is still blocked. The change must then
   * not be written: if the balancer were restarted with that file, it would not start.
   */
  private async throwIfLikelyToFail({ inputs, text = "" }: Candidate<O>): Promise<void> {
    const { pause, io } = this;
    if (!io.driver.process.isRunning) return;
    const isPaused = pause !== undefined && haveSameJson(pause.failed.inputs, inputs) && io.nowMs() < pause.untilMs;
    if (isPaused) throw pause.failed.error;
    const why = await io.driver.whyBlocked(text, this.runningText);
    if (why !== undefined) throw new ReloadRefused(why);
  }

  private async load(one: Candidate<O>): Promise<void> {
    const { driver, nowMs } = this.io;
    const { inputs = this.state.applied, text = "" } = one;
    const isRenewed = this.state.applied && inputs?.certificates !== this.state.applied.certificates;
    const { isRunning } = driver.process;
    const known = isRenewed ? "certificates have changed" : this.whyReload;
    const why = isRunning ? (known ?? (await this.setServers(text, false))) : "";
    if (why !== undefined) {
      const startMs = nowMs();
      await driver.reload(text, this.runningText, why).catch(async (error: unknown) => {
        const untilMs = nowMs() + pauseFactor * (nowMs() - startMs);
        // A blocked address needs no pause: `throwIfLikelyToFail` looks at that address again before each attempt.
        const needsPause =
          isRunning && this.unconfirmedChange !== undefined && !(await driver.whyBlocked(text, this.runningText));
        if (needsPause) this.pause = { failed: one, untilMs };
        throw error;
      });
    }
    one.outcome = "loaded";
    await this.recordLoaded(inputs, text);
  }

  private async setServers(text: string, isUrgent: boolean): Promise<string | undefined> {
    const why = await this.io.driver.setServers(text, this.runningText, isUrgent);
    if (why === undefined) this.runningText = text;
    return why;
  }

  private async recordLoaded(applied: Inputs<O> | undefined, text: string): Promise<void> {
    this.runningText = text;
    this.whyReload = undefined;
    this.state = { applied, digest: digestOf(text) };
    await this.io.save(this.state);
  }
}

/** Compares plain data by its JSON. Returns false if either value is undefined, even if both are. */
export function haveSameJson(one: unknown, other: unknown): boolean {
  return one !== undefined && JSON.stringify(one) === JSON.stringify(other);
}
