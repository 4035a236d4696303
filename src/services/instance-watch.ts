import { isDeepStrictEqual } from "node:util";
import type { AnnouncedInstance, ServiceVerdict } from "../base/service-instance.ts";
import { CheckLoop } from "../checks/check-loop.ts";
import { HealthCheck } from "../checks/health-check.ts";
import type { Finding } from "../checks/probes.ts";
import { type Declaration, toAnnounced } from "./declaration.ts";
import { instanceKey, isAvailable } from "./instances.ts";
import type { Scheduler } from "./restarts.ts";

/** Until its first good answer, a new instance is checked at this interval, at most this often. */
const startIntervalMs = 500;
const startChecksMax = 600;
/** The longest that the former address of an instance stands in for a new one that fails its check. */
const handOverMsMax = 60_000;

export interface WatchDeps extends Scheduler {
  /** Runs the check of the instance once. */
  probe(declaration: Declaration, signal: AbortSignal): Promise<Finding>;
  /** `check` is given if its state has changed. */
  changed(declaration: Declaration, check?: HealthCheck): void;
}

/** Runs the check of one instance at one address, from its creation until `stop`. */
export class InstanceWatch {
  readonly check: HealthCheck | undefined;
  readonly loop: CheckLoop | undefined;
  private declaration: Declaration;
  private readonly deps: WatchDeps;
  private readonly stopping = new AbortController();
  /** The verdict until the first result. */
  private firstVerdict: ServiceVerdict = "starting";
  /** The same instance at its former address, which serves until this one does. */
  private former: { readonly watch: InstanceWatch; readonly cancel: () => void } | undefined;

  constructor(declaration: Declaration, deps: WatchDeps) {
    this.declaration = declaration;
    this.deps = deps;
    if (declaration.check === undefined) return;
    const probe = () => deps.probe(declaration, this.stopping.signal);
    const check = new HealthCheck(declaration.check.name || instanceKey(declaration), declaration.check, probe);
    let checks = 0;
    check.isNew = true;
    this.check = check;
    this.loop = new CheckLoop(check, {
      after: (ms, fire) =>
        deps.after(check.isNew && ++checks < startChecksMax ? Math.min(ms, startIntervalMs) : ms, fire),
      looked: (hasChanged) => {
        if (this.serves) this.releaseFormer()?.stop();
        if (hasChanged) deps.changed(this.declaration, check);
      },
    });
    void this.loop.runNow();
  }

  get announced(): AnnouncedInstance {
    const { declaration, verdict } = this.former?.watch.serves && !this.serves ? this.former.watch : this;
    return toAnnounced(declaration, verdict);
  }

  /** Returns the watch for a changed declaration. An instance that serves has no gap. */
  changeTo(next: Declaration): InstanceWatch {
    const { address, port, check, maintenance } = this.declaration;
    // Maintenance is the time to replace a program, so the verdicts from before its end do not count.
    if (maintenance !== undefined && next.maintenance === undefined) {
      this.stop();
      return new InstanceWatch(next, this.deps);
    }
    const hasMoved = next.address !== address || next.port !== port;
    if (!hasMoved && isDeepStrictEqual(next.check, check)) {
      this.declaration = next;
      return this;
    }
    const watch = new InstanceWatch(next, this.deps);
    if (!hasMoved) watch.firstVerdict = this.verdict;
    const serving = watch.serves ? undefined : this.serves ? this : this.releaseFormer();
    if (serving !== this) this.stop();
    if (serving !== undefined) watch.takeOverFrom(serving);
    return watch;
  }

  stop(): void {
    this.releaseFormer()?.stop();
    this.loop?.stop();
    this.stopping.abort();
  }

  private get verdict(): ServiceVerdict {
    const { check, declaration } = this;
    const { health = "unchecked" } = declaration;
    if (check === undefined || !isAvailable({ health })) return health;
    return check.isUp === undefined ? this.firstVerdict : check.isUp ? "up" : "down";
  }

  private get serves(): boolean {
    return isAvailable({ health: this.verdict });
  }

  private takeOverFrom(watch: InstanceWatch): void {
    const cancel = this.deps.after(handOverMsMax, () => {
      this.releaseFormer()?.stop();
      this.deps.changed(this.declaration);
    });
    this.former = { watch, cancel };
  }

  private releaseFormer(): InstanceWatch | undefined {
    const { former } = this;
    this.former = undefined;
    former?.cancel();
    return former?.watch;
  }
}
