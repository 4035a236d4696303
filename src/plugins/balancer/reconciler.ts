/** Takes the steps that `nextStep` chooses, and remembers which inputs have worked. It has no I/O of its own. */

import { messageOf } from "../../base/errors.ts";
import { digestOf } from "../shared/known-members.ts";
import { type Candidate, type Inputs, nextStep, type Step } from "./next-step.ts";
import { type BalancerProgram, NotApplied, type Verdict } from "./program.ts";

/** Drains wait during a reload. So a failed change pauses for this multiple of the time that it took. */
const pauseFactor = 10;

/** Survives the process. */
export interface State<O = object> {
  readonly applied?: Inputs<O> | undefined;
  /** Identifies the text that was written last. */
  readonly digest?: string | undefined;
  /** Exists from before a write until the program has loaded the file. */
  readonly pending?: Pending<O> | undefined;
}

interface Pending<O> {
  readonly inputs?: Inputs<O> | undefined;
  /** Whether the text stays in the file if the program does not hear of it. */
  readonly mayStay: boolean;
  /** The last text that the program has loaded. */
  readonly before: string;
  /** The worker before the write. Any later one has read the new file. */
  readonly worker?: number | undefined;
}

export interface Surroundings<O> {
  readonly program: Pick<BalancerProgram, "setServers" | "reload" | "whyBlocked" | "findWorker"> & {
    readonly process: { readonly runs: boolean };
  };
  render(inputs: Inputs<O>): Promise<string>;
  read(): Promise<string | undefined>;
  /** Checks the text, calls `prepare`, and replaces the file. If it rejects, the file is unchanged. */
  write(text: string, hasWorked: boolean, prepare: (verdict: Verdict) => Promise<void>): Promise<void>;
  /** Never rejects. */
  save(state: State<O>): Promise<void>;
  nowMs(): number;
}

/** The candidates that may stand in for the wanted one. */
export type Fallback = "all" | "former" | "none";

/** Make only one call at a time. */
export class Reconciler<O> {
  state: State<O>;
  /** The text that the program serves, as far as that is known. */
  running: string;
  /** While this is set, the program may differ from `running`. */
  whyReload: string | undefined;
  private file: string | undefined;
  private pause: { readonly failed: Candidate<O>; readonly untilMs: number } | undefined;
  private readonly world: Surroundings<O>;

  constructor(world: Surroundings<O>, state: State<O>, file: string | undefined) {
    this.world = world;
    this.state = state;
    this.running = state.pending?.before ?? file ?? "";
  }

  /** Fills in the facts of `wanted`. Never rejects. */
  async update(wanted: Candidate<O>, fallback: Fallback = "all") {
    await this.look();
    const { process } = this.world.program;
    const inputs = fallback === "all" ? this.state.applied : undefined;
    const applied: Candidate<O> | undefined = inputs && (isSame(inputs, wanted.inputs) ? wanted : { inputs });
    const text = this.state.pending?.before ?? this.file ?? "";
    const former = fallback !== "none" && (process.runs || text !== "") ? { text } : undefined;
    for (;;) {
      const { file, trial } = this;
      const step = nextStep({ runs: process.runs, file, trial, wanted, applied, former });
      if (step === undefined) break;
      await this.take(step, applied);
    }
    return {
      isInFile: wanted.text !== undefined && wanted.text === this.file,
      follows: wanted.outcome === "loaded" || applied?.outcome === "loaded" || applied?.hasServersSet === true,
    };
  }

  /** Gives a program in a known state the servers of the applied inputs, ahead of its file. Resolves to whether it has tried. */
  async addServers(render: () => Promise<string>): Promise<boolean> {
    if (this.state.pending || this.whyReload !== undefined || !this.world.program.process.runs) return false;
    const text = await render().catch(() => undefined);
    if (text !== undefined) this.whyReload = await this.setServers(text, false).catch(messageOf);
    return text !== undefined;
  }

  private get trial(): Pending<O> | undefined {
    return isSame(this.state.pending?.inputs, this.state.applied) ? undefined : this.state.pending;
  }

  /** Others can reload the program, and a former process can have ended during a change. */
  private async look(): Promise<void> {
    const { program, read } = this.world;
    this.file = await read().catch(() => undefined);
    const { pending, digest } = this.state;
    const isOwn = digestOf(this.file ?? "") === digest;
    if (digest !== undefined && !isOwn) this.whyReload = "another program has changed the file";
    if (pending === undefined || !program.process.runs) return;
    const worker = pending.worker && (await program.findWorker?.());
    if (worker && worker === pending.worker) return;
    if (worker && isOwn) await this.confirm(pending.inputs, this.file ?? "");
    else this.whyReload = "the last change was not confirmed";
  }

  private async take([kind, one]: Step<O>, applied: Candidate<O> | undefined): Promise<void> {
    try {
      if (kind === "render") one.text = await this.world.render(one.inputs!);
      else if (kind === "write") await this.write(one, applied);
      else if (kind === "load") await this.load(one);
      else one.hasServersSet = (await this.setServers(one.text!, true)) === undefined;
    } catch (error) {
      one.error = error;
      one.outcome = error instanceof NotApplied ? "refused" : kind === "load" ? "unheard" : "stopped";
    }
  }

  private async write(one: Candidate<O>, applied: Candidate<O> | undefined): Promise<void> {
    const { world, state } = this;
    const { inputs, text = "" } = one;
    const hasWorked = one === applied || inputs === undefined;
    if (!hasWorked && this.trial === undefined) await this.expectChance(one);
    let next = state;
    await world.write(text, hasWorked, async ({ isComplete = false, isStopped = false }) => {
      // A stopped program may need this change to start. It can also be wrong, so only a command leaves it there.
      const isOrdered = one.isOrdered || (isSame(state.pending?.inputs, inputs) && state.pending!.mayStay);
      const mayStay = isComplete || (isStopped && isOrdered);
      const before = state.pending?.before ?? this.file ?? "";
      const pending = { inputs, mayStay, before, worker: await world.program.findWorker?.() };
      next = { ...state, digest: digestOf(text), pending };
      await world.save(next);
    });
    this.state = next;
    this.file = text;
    // The applied text may have to return to the file.
    if (!hasWorked && applied) Object.assign(applied, { outcome: undefined, hasServersSet: undefined });
  }

  /** Throws if the change would fail as before. The program could not start while the file has it. */
  private async expectChance({ inputs, text = "" }: Candidate<O>): Promise<void> {
    const { pause, world } = this;
    if (!world.program.process.runs) return;
    if (pause && isSame(pause.failed.inputs, inputs) && world.nowMs() < pause.untilMs) throw pause.failed.error;
    const why = await world.program.whyBlocked(text, this.running);
    if (why !== undefined) throw new NotApplied(why);
  }

  private async load(one: Candidate<O>): Promise<void> {
    const { program, nowMs } = this.world;
    const { inputs = this.state.applied, text = "" } = one;
    const isRenewed = this.state.applied && inputs?.certificates !== this.state.applied.certificates;
    const { runs } = program.process;
    const known = isRenewed ? "certificates have changed" : this.whyReload;
    const why = runs ? (known ?? (await this.setServers(text, false))) : "";
    if (why !== undefined) {
      const startMs = nowMs();
      await program.reload(text, this.running, why).catch(async (error: unknown) => {
        const untilMs = nowMs() + pauseFactor * (nowMs() - startMs);
        // A blocked address has a better sign for the next attempt than time.
        if (runs && this.trial && !(await program.whyBlocked(text, this.running)))
          this.pause = { failed: one, untilMs };
        throw error;
      });
    }
    one.outcome = "loaded";
    await this.confirm(inputs, text);
  }

  private async setServers(text: string, isUrgent: boolean): Promise<string | undefined> {
    const why = await this.world.program.setServers(text, this.running, isUrgent);
    if (why === undefined) this.running = text;
    return why;
  }

  private async confirm(applied: Inputs<O> | undefined, text: string): Promise<void> {
    this.running = text;
    this.whyReload = undefined;
    this.state = { applied, digest: digestOf(text) };
    await this.world.save(this.state);
  }
}

/** Compares plain data. Undefined equals nothing. */
export function isSame(one: unknown, other: unknown): boolean {
  return one !== undefined && JSON.stringify(one) === JSON.stringify(other);
}
