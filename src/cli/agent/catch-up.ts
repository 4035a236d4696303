/** Lets an agent whose handler has `catch_up` notice the releases that it has missed, and deploy them. */

import type { Agent } from "../../agent/agent.ts";
import type { AgentConfig } from "../../agent/config/config.ts";
import { siteOf } from "../../agent/options/sites.ts";
import { releasePolicyOf } from "../../agent/runs/release-policy.ts";
import { startsFirst } from "../../agent/scripts/event-handler.ts";
import type { Release } from "../../base/cluster/release.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger, LogLevel } from "../../base/host.ts";
import { backoffMs } from "../../base/limits/backoff.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import { findDueRelease, listPendingServices } from "../../services/releases/catch-up-turn.ts";

const lookMs = 1_000;
/** If each agent followed all lists, a deploy among N members would cause N times N fetches at once. */
const listsPerLook = 2;
const retryMsMin = 2_000;
const retryMsMax = 60_000;

/** This member's wait for one release. A deploy that starts no script is tried again. */
interface Wait {
  readonly releaseId: string;
  readonly sinceMs: number;
  attempts: number;
  retryAtMs: number;
  /** The last problem that was logged. */
  problem: string;
}

export class CatchUp {
  private readonly agent: Agent;
  private readonly logger: Logger;
  private config: AgentConfig;
  private timer: NodeJS.Timeout | undefined;
  private isBusy = false;
  /** By service. */
  private readonly waits = new Map<string, Wait>();

  constructor(agent: Agent, config: AgentConfig, logger: Logger) {
    this.agent = agent;
    this.config = config;
    this.logger = logger;
    this.reload(config);
  }

  /** Call it after the agent has got this configuration. */
  reload(config: AgentConfig): void {
    this.config = config;
    clearInterval(this.timer);
    if (releasePolicyOf(config).catchUp.length > 0) this.timer = setInterval(() => void this.look(), lookMs).unref();
  }

  private async look(): Promise<void> {
    const { catalog, serf } = this.agent;
    const own = [...(catalog.releasesOf(serf.options.nodeName)?.values() ?? [])];
    if (this.isBusy || serf.state !== "alive" || own.every(({ stays }) => stays)) return;
    catalog.sampleLists(listsPerLook);
    this.isBusy = true;
    const pending = listPendingServices(catalog.describe(serf.localMember));
    for (const service of this.waits.keys()) if (!pending.includes(service)) this.waits.delete(service);
    for (const service of pending) await this.deployIfDue(service);
    this.isBusy = false;
  }

  private async deployIfDue(service: string): Promise<void> {
    const { agent, config } = this;
    const release = await this.findDue(service);
    if (release === undefined) return;
    const wait = this.waits.get(service)!;
    const { handler, version } = release;
    const problem = await import("./catch-up-deploy.ts")
      .then(({ deployRelease }) =>
        deployRelease({
          connection: { address: agent.rpcAddress, authKey: config.rpcAuthKey },
          node: agent.serf.options.nodeName,
          service,
          release,
          startsFirst: config.eventScripts.some(
            (one) => one.filter.name === handler && startsFirst(one, service, config.sites),
          ),
          site: siteOf(config.sites, service),
          isStillDue: async () => (await this.findDue(service))?.id === release.id,
          onStart: () => wait.attempts === 0 && this.log("INFO", `Catching up with version ${version} of ${service}`),
        }),
      )
      .catch(messageOf);
    wait.retryAtMs = performance.now() + backoffMs(wait.attempts++, retryMsMin, retryMsMax);
    if (problem === undefined) this.log("INFO", `Caught up with version ${version} of ${service}`);
    else if (problem !== wait.problem) this.log("WARN", `${service} is still behind version ${version}: ${problem}`);
    wait.problem = problem ?? "";
  }

  /** A sample of the lists may lack a newer release. So this fetches all lists first. */
  private async findDue(service: string): Promise<Release | undefined> {
    const { catalog, serf } = this.agent;
    await new Promise<void>((resolve) => catalog.whenComplete(resolve));
    const releaseId = catalog.releases.currentOf(service)?.release.id;
    if (releaseId === undefined || serf.state !== "alive") return undefined;
    const nowMs = performance.now();
    if (this.waits.get(service)?.releaseId !== releaseId)
      this.waits.set(service, { releaseId, sinceMs: nowMs, attempts: 0, retryAtMs: 0, problem: "" });
    const { retryAtMs, sinceMs } = this.waits.get(service)!;
    const times = { behindForMs: nowMs - sinceMs, sinceStartMs: nowMs };
    if (nowMs < retryAtMs) return undefined;
    return findDueRelease(catalog.describe(serf.localMember), service, catalog.releases, times);
  }

  private log(level: LogLevel, text: string): void {
    this.logger.log(level, `agent: ${escapeUnprintable(text)}`);
  }
}
