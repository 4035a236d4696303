import type { RunOptions } from "../../base/program-options.ts";
import type { ServiceVerdict } from "../../base/service-instance.ts";
import { CheckLoop } from "../../checks/check-loop.ts";
import { HealthCheck } from "../../checks/health-check.ts";
import type { CheckOptions } from "../../checks/options.ts";
import type { Finding } from "../../checks/probes.ts";
import { Programs } from "../../host/programs.ts";
import { system } from "../../host/system.ts";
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
  readonly loop: CheckLoop;
  private readonly deps: WatchDeps;
  private readonly stopping = new AbortController();
  private readonly programs = new Programs({ graceMs: 100 });

  constructor(declaration: ServiceDeclaration, options: CheckOptions, deps: WatchDeps) {
    this.declaration = declaration;
    this.deps = deps;
    this.check = new HealthCheck(options.name || declaration.name, options, () => this.probe());
    this.loop = new CheckLoop(this.check, {
      after: (delayMs, fire) => {
        const timer = setTimeout(fire, delayMs);
        return () => clearTimeout(timer);
      },
      looked: (hasChanged) => void (hasChanged && deps.changed(this.check)),
    });
    void this.loop.runNow();
  }

  get verdict(): ServiceVerdict {
    if (this.check.isUp === undefined) return this.deps.firstVerdict;
    return this.check.isUp ? "up" : "down";
  }

  stop(): void {
    this.loop.stop();
    this.stopping.abort();
    this.programs.killAll();
  }

  private async probe(): Promise<Finding> {
    // An agent without checks does not load HTTP and TLS.
    const { probeOf } = await import("../../checks/probe-choice.ts");
    const shell = (line: string, run: RunOptions = {}) => this.programs.run(system.shell(line), run);
    const around = { processes: { shell }, signal: this.stopping.signal, wallClockMs: Date.now };
    const address = this.deps.address();
    const finding = await probeOf(checkAt(this.check.options, address, this.declaration.port), around)();
    // A failure at an address that the node has left meanwhile says nothing about the service.
    return finding.level === "failed" && address !== this.deps.address() ? this.probe() : finding;
  }
}
