import { setTimeout as sleep } from "node:timers/promises";
import type { ServiceVerdict } from "../../base/services.ts";
import { system } from "../../host/system.ts";
import { HealthCheck } from "../../plugins/check/health-check.ts";
import type { CheckOptions } from "../../plugins/check/options.ts";
import type { RunOptions } from "../../plugins/plugin.ts";
import { Programs } from "../../plugins/runtime/programs.ts";
import { checkAt, type ServiceDeclaration } from "./declaration.ts";

export interface WatchDeps {
  /** The verdict until the first result. */
  readonly firstVerdict: ServiceVerdict;
  /** The address that clients get, so that a service that listens only on loopback counts as down. */
  address(): string;
  changed(check: HealthCheck): void;
}

/** Runs the check of one service, from its creation until `stop`. */
export class ServiceWatch {
  readonly declaration: ServiceDeclaration;
  readonly check: HealthCheck;
  private readonly firstVerdict: ServiceVerdict;
  private readonly stopping = new AbortController();
  private readonly programs = new Programs({ graceMs: 100 });

  constructor(declaration: ServiceDeclaration, options: CheckOptions, deps: WatchDeps) {
    const { name, port } = declaration;
    const shell = (line: string, run: RunOptions = {}) => this.programs.run(system.shell(line), run);
    const around = { processes: { shell }, signal: this.stopping.signal, wallClockMs: Date.now };
    this.declaration = declaration;
    this.firstVerdict = deps.firstVerdict;
    this.check = new HealthCheck(options.name || name, options, async () => {
      // An agent without checks does not load HTTP and TLS.
      const { probeOf } = await import("../../plugins/check/probes.ts");
      return probeOf(checkAt(options, deps.address(), port), around)();
    });
    void this.run(deps);
  }

  get verdict(): ServiceVerdict {
    if (this.check.isUp === undefined) return this.firstVerdict;
    return this.check.isUp ? "up" : "down";
  }

  stop(): void {
    this.stopping.abort();
    this.programs.killAll();
  }

  private async run(deps: WatchDeps): Promise<void> {
    const { check } = this;
    const { signal } = this.stopping;
    while (!signal.aborted) {
      if ((await check.look(Date.now)) && !signal.aborted) deps.changed(check);
      await sleep(check.options.intervalMs, undefined, { signal }).catch(() => undefined);
    }
  }
}
