import type { ObservedService } from "../../services/status/observed-service.ts";
import type { OutageTracker } from "../../services/status/outage-tracker.ts";
import { describeStatus, isServing } from "../../services/status/status.ts";
import { listSiteRemarks, siteStatus, withAdvice } from "../../services/view/site-remarks.ts";
import { type Site, sitesOf } from "../../services/view/sites.ts";
import type { MemberEvent, SiteChange } from "../shared/cluster-event.ts";
import type { History } from "./history.ts";

const titles = {
  down: "is down",
  works: "works again",
  redirects: "answers again",
  expiring: "needs a new certificate",
} as const;

type Subject = Pick<MemberEvent, "outage" | "site">;

/** Adds the tracker's outages and their ends to the history, and the certificates that expire soon. */
export class OutageRecorder {
  private readonly history: History;
  private readonly lengthMsMin: number;
  /**
   * The services whose outage has a beginning in the history, but no end yet. Each has the URLs that were reported as
   * down.
   */
  private readonly recorded = new Map<string, Set<string>>();
  private readonly certificates = new Set<string>();

  /** Outages shorter than `lengthMsMin` are left out, so that a crash loop does not fill the history. */
  constructor(history: History, lengthMsMin: number) {
    this.history = history;
    this.lengthMsMin = lengthMsMin;
    for (const { json } of history.find({ topic: ["health"] }).toReversed()) this.markRecorded(JSON.parse(json).event);
  }

  /** Call it after the tracker has reviewed these services. */
  recordChanges(services: readonly ObservedService[], tracker: OutageTracker, nowMs: number): void {
    for (const { instances, name } of services) {
      const sites = sitesOf(instances, nowMs);
      const status = tracker.statuses.get(name);
      const sinceMs = tracker.services.get(name)?.outage?.sinceMs ?? nowMs;
      if (status === undefined) this.recorded.delete(name);
      else if (isServing(status)) this.recordEnd(name, sites, nowMs);
      else if (status.status === "down" && nowMs - sinceMs >= this.lengthMsMin)
        this.recordOutage(name, describeStatus(status), sites, nowMs);
      for (const site of sites.filter(({ certificate }) => certificate?.isExpiring))
        if (!this.certificates.has(keyOf({ ...site, untilMs: site.certificate!.untilMs })))
          this.addSite(site, "expiring", nowMs);
    }
  }

  private recordOutage(service: string, text: string, sites: readonly Site[], nowMs: number): void {
    for (const site of sites)
      if (siteStatus(site) === "down" && !this.recorded.get(service)?.has(site.url)) this.addSite(site, "down", nowMs);
    if (!this.recorded.has(service)) this.add({ outage: { service, change: "down" } }, text, nowMs);
  }

  private recordEnd(service: string, sites: readonly Site[], nowMs: number): void {
    const urls = this.recorded.get(service);
    if (urls === undefined) return;
    const back = sites.filter(({ state, url }) => urls.has(url) && state !== "down" && state !== "unknown");
    for (const site of back) this.addSite(site, site.state === "redirects" ? "redirects" : "works", nowMs);
    if (back.length === 0) this.add({ outage: { service, change: "works" } }, `${service} ${titles.works}`, nowMs);
  }

  private addSite(site: Site, change: SiteChange["change"], nowMs: number): void {
    const { certificate, service, url } = site;
    const isExpiry = change === "expiring";
    const remark = listSiteRemarks(site).find(({ kind }) => (kind === "expiring") === isExpiry)!;
    const subject = { service, url, change, ...(isExpiry && { untilMs: certificate!.untilMs }) };
    // An outage gets no advice to test the URL. The cause often lies with the instances, as the service's page shows.
    const message = remark.kind === "down" ? `${remark.text}.` : withAdvice(remark);
    this.add({ site: subject }, `${service} ${titles[change]}. ${message}`, nowMs);
  }

  /** Adds an event about a service. It has the kind "member-update" without members, and its text in `changes`. */
  private add(subject: Subject, text: string, timeMs: number): void {
    this.markRecorded(subject);
    const changes = [{ kind: "other" as const, services: [], text }];
    this.history.add("health", { timeMs, kind: "member-update", members: [], changes, ...subject });
  }

  private markRecorded({ outage, site }: Subject): void {
    const { change, service = "" } = site ?? outage ?? {};
    if (change === "expiring") this.certificates.add(keyOf(site!));
    else if (change !== "down") this.recorded.delete(service);
    else this.recorded.set(service, new Set([...(this.recorded.get(service) ?? []), ...(site ? [site.url] : [])]));
  }
}

function keyOf({ service, untilMs, url }: Omit<SiteChange, "change">): string {
  return `${service} ${url} ${untilMs}`;
}
