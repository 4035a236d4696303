/**
 * A load balancer that runs as a system service outlives its agent. If all servers of a pool are on this machine, they
 * stay in the pool when the agent leaves, until the restarted agent has checked them.
 */

import { spawnSync } from "node:child_process";
import { stat } from "node:fs/promises";
import { uptime } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { instancesOf } from "../../services/instances.ts";
import { isPlaceholder } from "../../services/own/deployed.ts";
import type { KnownMembers } from "../members/known-members.ts";
import type { PluginMember } from "../plugin.ts";
import { readConfigFile } from "./config-file.ts";
import { ownerOf, type PoolModel, type PoolsModel, serverName } from "./pools.ts";
import type { BalancerKind, CommonOptions } from "./program.ts";
import { readWrittenServers } from "./written-servers.ts";

/** The longest wait for the first health checks. On a busy machine, Docker and a check can each take seconds. */
const firstCheckMsMax = 10_000;
const pollMs = 100;
const systemdMsMax = 1_000;

export class LastServers<O extends CommonOptions> {
  private readonly kind: BalancerKind<O>;
  private readonly known: KnownMembers;
  private isShutdown: boolean | undefined;

  constructor(kind: BalancerKind<O>, known: KnownMembers) {
    this.kind = kind;
    this.known = known;
  }

  /**
   * While the agent leaves, returns its own member as if it were alive. Returns undefined if the machine shuts down,
   * because after the boot a container's port can belong to another site.
   */
  leavingSelf(): PluginMember | undefined {
    const self = this.known.self();
    if (self.status === "alive" || this.kind.program.process.isChild) return undefined;
    this.isShutdown ??= isSystemStopping();
    return this.isShutdown ? undefined : { ...(self.inPools ?? self), status: "alive" };
  }

  /** Delays the first update until this machine's instances are checked, if a pool would otherwise become empty. */
  async awaitFirstChecks(model: () => PoolsModel, signal: AbortSignal): Promise<void> {
    const { kind, known } = this;
    const writtenMs = (await stat(kind.config).catch(() => undefined))?.mtimeMs ?? 0;
    const bootMs = Date.now() - uptime() * 1_000;
    if (kind.program.process.isChild || writtenMs < bootMs) return;
    const written = readWrittenServers((await readConfigFile(kind)) ?? "");
    const isAwaited = ({ name, servers, service }: PoolModel): boolean => {
      const self = known.self().inPools ?? known.self();
      const byName = new Map([[serverName(self.name), self]]);
      const hadOwn = written?.get(name)?.some((server) => ownerOf(server.name, byName));
      if (!hadOwn || service === "" || servers.length > 0) return false;
      return instancesOf(self, service).every((one) => one.health === "starting" || isPlaceholder(one));
    };
    const endMs = performance.now() + firstCheckMsMax;
    while (!signal.aborted && performance.now() < endMs && model().pools.some(isAwaited)) await sleep(pollMs);
  }
}

/** Asks systemd whether the machine is shutting down. Returns false without systemd. */
function isSystemStopping(): boolean {
  const { stdout } = spawnSync("systemctl", ["is-system-running"], { encoding: "utf8", timeout: systemdMsMax });
  return stdout?.trim() === "stopping";
}
