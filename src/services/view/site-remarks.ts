/** The messages for the verdicts of `sitesOf`, so that commands, the doctor and the dashboard agree. Pure. */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { describeRedirectWarning } from "../../platform/site-url.ts";
import { describeProbes, type Site, type SiteState, sitesOf } from "./sites.ts";

/** "resting": the site fails while its instances are out of their pools. So only "down" is an outage. */
export type SiteStatus = SiteState | "resting";

export interface SiteRemark {
  readonly kind: SiteStatus | "expiring";
  /** The message, with the URL and what the members have seen. */
  readonly text: string;
}

/** A site in JSON. Each message ends with the next step. */
export interface ReportedSite extends Site {
  readonly messages: readonly string[];
}

/** The next step for each kind of remark. "redirects" has no entry, because its warning already includes advice. */
export const siteAdvice = {
  down: "Request the URL with curl on that member. Check DNS, the firewall, the certificate, the load balancer and the service.",
  resting: "If it still fails when they are back, run serf doctor.",
  partly: "Check DNS and the route from these members to the URL, and the instances that answer them.",
  unknown: "Look again in a minute. After an agent's start, a failure counts only then.",
  expiring: "Renew it, and reload the server that presents it.",
} as const;

export function siteStatus({ isResting, state }: Site): SiteStatus {
  return state === "down" && isResting ? "resting" : state;
}

/** Returns one remark on the site's state, and a second one if its certificate expires soon. */
export function listSiteRemarks(site: Site): SiteRemark[] {
  const { certificate, url } = site;
  const remark = { kind: siteStatus(site), text: describeSiteStatus(site) };
  if (!certificate?.isExpiring) return [remark];
  const end = new Date(certificate.untilMs).toISOString().replace(/T(\d+:\d+).*/, " $1 UTC");
  return [remark, { kind: "expiring", text: `The certificate of ${url} expires at ${end}` }];
}

export function withAdvice({ kind, text }: SiteRemark): string {
  return kind === "works" || kind === "redirects" ? `${text}.` : `${text}. ${siteAdvice[kind]}`;
}

/** Returns the field `sites` of a JSON answer, or `{}` if no instance has a URL. Pass all instances of a service. */
export function reportSites(instances: readonly ListedInstance[], nowMs: number): { sites?: ReportedSite[] } {
  const sites = sitesOf(instances, nowMs).map((site) => ({ ...site, messages: listSiteRemarks(site).map(withAdvice) }));
  return sites.length === 0 ? {} : { sites };
}

function describeSiteStatus(site: Site): string {
  const { sightings, url } = site;
  const failures = describeProbes(site, "fails");
  switch (siteStatus(site)) {
    case "works":
      return `${url} works: ${describeProbes(site, "works")}`;
    case "down":
      return `No member sees ${url} work: ${failures}`;
    case "resting":
      return `${url} fails, while all its instances are out of their pools: ${failures}`;
    case "partly":
      return `Only some members see ${url} work. It fails with ${failures}`;
    case "redirects":
      return describeRedirectWarning(url, sightings[0]!.answer);
    case "unknown":
      return `No member has reported yet whether ${url} works`;
  }
}
