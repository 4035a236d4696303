/** Decides when a member that has missed a release is worth an alert. It does no I/O. */

import { describeAllBehind, listBehind } from "../../../services/releases/behind-text.ts";
import type { ObservedService } from "../../../services/status/observed-service.ts";
import type { ReviewInputs } from "../../../services/status/outage-tracker.ts";

/** How long a member may be behind without an alert. One that will update itself gets time to boot and to pull. */
const graceMs = { off: 20_000, failed: 20_000, pending: 300_000 };

export class BehindAlerts {
  /** By subject. */
  private sinceMs = new Map<string, number>();

  /** Returns one alert for each service and release, however many members have missed it. */
  review(services: readonly ObservedService[], { isOnHold, nowMs }: ReviewInputs) {
    const before = this.sinceMs;
    this.sinceMs = new Map();
    return services.flatMap(({ instances, name: service }) => {
      const all = listBehind(instances);
      if (all[0] === undefined) return [];
      const { catchUp, release } = all[0].behind!;
      const subject = `${service} behind ${release}`;
      const sinceMs = Math.min(before.get(subject) ?? nowMs, nowMs);
      this.sinceMs.set(subject, sinceMs);
      if (isOnHold || nowMs - sinceMs < graceMs[catchUp]) return { subject, notice: undefined };
      const behind = all.map(({ node }) => node);
      const notice = { kind: "member-behind", service, release, behind, cause: describeAllBehind(all) } as const;
      return { subject, notice, repeats: true };
    });
  }
}
