/** Decides when to post an outage, its end or an expiring certificate. No I/O. Times are milliseconds since 1970. */

import * as v from "valibot";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { isResting } from "../../services/instances.ts";
import { judgeService, type ServiceState } from "../../services/view/service-state.ts";
import { judgeSites, type Site } from "../../services/view/sites.ts";

/**
 * An outage or a recovery is posted only after it has lasted this long. The member list and the members' lists of
 * instances can disagree for a moment.
 */
const confirmMs = 20_000;
/** A service that has had no instance for this long counts as retired. */
const goneMsMax = 7 * 86_400_000;

export type OutageNotice = { readonly service: string } & (
  | { readonly kind: "service-down"; readonly cause: string }
  | { readonly kind: "service-up"; readonly downMs: number }
  | { readonly kind: "certificate-expiring"; readonly url: string; readonly untilMs: number }
);

const outageSchema = v.object({
  sinceMs: v.number(),
  isPosted: v.boolean(),
  upSinceMs: v.optional(v.number()),
});

const serviceSchema = v.object({
  name: v.string(),
  /** The service's last instances were in maintenance, so it is not an outage if they disappear. */
  inMaintenance: v.boolean(),
  goneSinceMs: v.optional(v.number()),
  outage: v.optional(outageSchema),
});

export const memorySchema = v.object({
  services: v.array(serviceSchema),
  /** The expiring certificates for which a warning was posted. */
  certificates: v.array(v.object({ host: v.string(), untilMs: v.number() })),
});

type KnownService = v.InferOutput<typeof serviceSchema>;
export type Memory = v.InferOutput<typeof memorySchema>;

export interface Look {
  readonly instances: readonly ListedInstance[];
  readonly nowMs: number;
  /** True shortly after the plugin's start. No new outage is posted then. */
  readonly isStarting: boolean;
}

export class Outages {
  private readonly services = new Map<string, KnownService>();
  private certificates: Memory["certificates"];

  /** Restores the saved state. An unposted outage or recovery is timed anew: it may not have lasted the restart. */
  constructor(saved: Memory = { services: [], certificates: [] }) {
    for (const { outage, ...known } of saved.services)
      this.services.set(known.name, {
        ...known,
        outage: outage?.isPosted ? { ...outage, upSinceMs: undefined } : undefined,
      });
    this.certificates = [...saved.certificates];
  }

  /** The state to save, and to pass to the constructor after a restart. */
  get memory(): Memory {
    return { services: [...this.services.values()], certificates: this.certificates };
  }

  /** The services whose outage is posted, and has not ended. */
  get down(): string[] {
    return this.memory.services.flatMap(({ name, outage }) => (outage?.isPosted ? name : []));
  }

  /** Returns the posts that are due. */
  review(look: Look): OutageNotice[] {
    const sites = judgeSites(look.instances, look.nowMs);
    const instancesOf = byService(look.instances);
    const sitesOf = byService(sites);
    for (const name of instancesOf.keys())
      if (!this.services.has(name)) this.services.set(name, { name, inMaintenance: false });
    const notices = [...this.services.values()].flatMap((known) => {
      const instances = instancesOf.get(known.name) ?? [];
      return this.reviewService(known, sitesOf.get(known.name) ?? [], { ...look, instances }) ?? [];
    });
    return [...notices, ...this.reviewCertificates(sites, look.nowMs)];
  }

  private reviewService(known: KnownService, sites: readonly Site[], look: Look): OutageNotice | undefined {
    const { instances, nowMs } = look;
    known.goneSinceMs = instances.length === 0 ? (known.goneSinceMs ?? nowMs) : undefined;
    if (nowMs - (known.goneSinceMs ?? nowMs) >= goneMsMax) {
      this.services.delete(known.name);
      return undefined;
    }
    const isOut = instances.every((one) => isResting(one) || one.health === "failed" || one.health === "leaving");
    const state = known.inMaintenance && isOut ? maintenance : judgeService(instances, sites);
    known.inMaintenance = state.kind === "maintenance";
    return state.kind === "down" ? followFailure(known, state.cause, look) : followEnd(known, state, nowMs);
  }

  /** Warns once of each certificate that expires soon. Skips expired certificates, which count as outages. */
  private reviewCertificates(sites: readonly Site[], nowMs: number): OutageNotice[] {
    this.certificates = this.certificates.filter(({ untilMs }) => untilMs > nowMs);
    return sites.flatMap((site) => {
      const { certificate, service, url } = site;
      if (site.isResting || !certificate?.isExpiring || certificate.untilMs <= nowMs) return [];
      const { untilMs } = certificate;
      const { host } = new URL(url);
      if (this.certificates.some((one) => one.host === host && one.untilMs === untilMs)) return [];
      this.certificates.push({ host, untilMs });
      return { kind: "certificate-expiring", service, url, untilMs };
    });
  }
}

const maintenance: ServiceState = { kind: "maintenance" };

function followFailure(known: KnownService, cause: string, look: Look): OutageNotice | undefined {
  known.outage ??= { sinceMs: look.nowMs, isPosted: false };
  const { name: service, outage } = known;
  outage.upSinceMs = undefined;
  if (outage.isPosted || look.isStarting || look.nowMs - outage.sinceMs < confirmMs) return undefined;
  outage.isPosted = true;
  return { kind: "service-down", service, cause };
}

/** A short recovery does not end an outage, so a service in a crash loop is posted as down exactly once. */
function followEnd(known: KnownService, { kind }: ServiceState, nowMs: number): OutageNotice | undefined {
  const { name: service, outage } = known;
  if (outage === undefined) return undefined;
  if (outage.isPosted && kind !== "up") {
    outage.upSinceMs = undefined;
    return undefined;
  }
  outage.upSinceMs ??= nowMs;
  const isPlanned = kind === "drained" || kind === "maintenance";
  if (!isPlanned && nowMs - outage.upSinceMs < confirmMs) return undefined;
  known.outage = undefined;
  const downMs = Math.max(0, outage.upSinceMs - outage.sinceMs);
  return outage.isPosted ? { kind: "service-up", service, downMs } : undefined;
}

function byService<T extends { readonly service: string }>(all: readonly T[]): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const one of all) {
    if (!groups.has(one.service)) groups.set(one.service, []);
    groups.get(one.service)!.push(one);
  }
  return groups;
}
