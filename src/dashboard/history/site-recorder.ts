import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { remarksOn, type SiteRemark, withAdvice } from "../../services/view/site-remarks.ts";
import { judgeSites, type Site } from "../../services/view/sites.ts";
import type { SiteChange } from "../page/cluster-event.ts";
import type { History } from "./history.ts";

const titles = {
  down: "is down",
  works: "works again",
  redirects: "answers again",
  expiring: "needs a new certificate",
} as const;

/**
 * Adds to the history when an outage of a URL begins and ends, and when its certificate is expiring. A URL keeps its
 * last state while it is unknown, absent or resting (all instances drained or in maintenance). So restarts and deploys
 * add nothing.
 */
export class SiteRecorder {
  private readonly history: History;
  private readonly outages = new Set<string>();
  private readonly certificates = new Set<string>();
  private downAtLastLook: ReadonlySet<string> = new Set();

  /** Restores the open outages and the reported certificates from the saved history. */
  constructor(history: History) {
    this.history = history;
    for (const { json } of history.find({ topic: ["health"] }).toReversed()) {
      const { site } = JSON.parse(json).event;
      if (site !== undefined) this.remember(site);
    }
  }

  /**
   * Records the changes of all URLs. A URL must be down in two calls in a row to count as an outage, because the only
   * member that reaches it may be restarting.
   */
  look(instances: readonly ListedInstance[], nowMs: number): void {
    const down = new Set<string>();
    for (const site of judgeSites(instances, nowMs))
      for (const remark of remarksOn(site)) {
        if (remark.kind === "down") down.add(keyOf(site));
        const change = this.changeOf(site, remark.kind);
        if (change === undefined) continue;
        this.remember(change);
        const text = `${site.service} ${titles[change.change]}. ${withAdvice(remark)}`;
        // The kind is "member-update", because a dashboard rolled back to version 0.7.0 would drop an event of a new
        // kind. That version shows `changes`, and ignores `site`.
        const changes = [{ services: [], text }];
        this.history.add("health", { timeMs: nowMs, kind: "member-update", members: [], changes, site: change });
      }
    this.downAtLastLook = down;
  }

  private changeOf({ certificate, service, url }: Site, kind: SiteRemark["kind"]): SiteChange | undefined {
    const key = keyOf({ service, url });
    if (kind === "expiring") {
      const change = { service, url, change: kind, untilMs: certificate!.untilMs };
      return this.certificates.has(keyOf(change)) ? undefined : change;
    }
    if (kind === "unknown" || kind === "resting") return undefined;
    const isNews = kind === "down" ? this.downAtLastLook.has(key) && !this.outages.has(key) : this.outages.has(key);
    return isNews ? { service, url, change: kind === "partly" ? "works" : kind } : undefined;
  }

  private remember(site: SiteChange): void {
    if (site.change === "expiring") this.certificates.add(keyOf(site));
    else if (site.change === "down") this.outages.add(keyOf(site));
    else this.outages.delete(keyOf(site));
  }
}

function keyOf({ service, untilMs, url }: Omit<SiteChange, "change">): string {
  return `${service} ${url} ${untilMs}`;
}
