/** Turns the lists of a member's instances into events for the history. Tags alone cannot show these changes. */

import type { AnnouncedInstance } from "../../base/cluster/service-instance.ts";
import { isInOwnMaintenance, isServiceDrain } from "../../services/drain-marks.ts";
import { instanceKey, isAvailable } from "../../services/instances.ts";
import { isPlaceholder } from "../../services/own/deployed.ts";
import type { MemberEvent } from "../page/cluster-event.ts";
import { abridge } from "../page/member.ts";
import { agree, type Statement } from "../page/tag-changes.ts";
import type { Topic } from "./history.ts";

type Change = readonly [Topic, Pick<MemberEvent, "changes" | "instances">];
type Instances = readonly AnnouncedInstance[];

/** Operators choose reasons, and a list can have a thousand. */
const reasonsMax = 5;

export class InstanceChanges {
  /** By member: its last instances, and the keys of those that have never been available. */
  private readonly known = new Map<string, { readonly instances: Instances; readonly unproven: ReadonlySet<string> }>();

  /** Returns what has changed since the last call for this member. Its first instances count as added. */
  take(member: string, announced: Instances): Change[] {
    const now = announced.filter((one) => !isPlaceholder(one));
    const { instances: old = [], unproven = new Set() } = this.known.get(member) ?? {};
    const before = new Map(old.map((one) => [instanceKey(one), one]));
    const isNew = (one: AnnouncedInstance) => !before.has(instanceKey(one)) || unproven.has(instanceKey(one));
    const stillUnproven = now.filter((one) => isNew(one) && !isAvailable({ health: one.verdict }));
    this.known.set(member, { instances: now, unproven: new Set(stillUnproven.map(instanceKey)) });
    const present = new Set(now.map(instanceKey));
    const comings = [
      ...state(
        "was added",
        now.filter((one) => !before.has(instanceKey(one))),
      ),
      ...state(
        "was removed",
        old.filter((one) => !present.has(instanceKey(one))),
      ),
    ];
    // A new container often fails its first checks. Many of these must not push real failures out of the history.
    const ofNew = compareVerdicts(old, now.filter(isNew));
    const proven = now.filter((one) => !isNew(one));
    const ofProven = compareVerdicts(old, proven);
    const maintenance = compareMaintenance(before, now);
    const changes: (Change | false | undefined)[] = [
      comings.length > 0 && ["instances", { changes: comings }],
      ofNew && ["instances", { instances: ofNew }],
      ofProven && ["health", { instances: ofProven }],
      maintenance.length > 0 && ["members", { changes: maintenance }],
    ];
    return changes.filter((change) => typeof change === "object");
  }

  forget(member: string): void {
    this.known.delete(member);
  }
}

/** Returns the instances whose checks have begun or ceased to fail, if any. Those that a deploy drains do not count. */
function compareVerdicts(old: Instances, now: Instances): MemberEvent["instances"] {
  const keysOf = (list: Instances, verdict: string) =>
    list.filter((one) => one.verdict === verdict && !isServiceDrain(one.maintenance)).map(instanceKey);
  const wasDown = new Set(keysOf(old, "down"));
  const down = abridge(keysOf(now, "down").filter((key) => !wasDown.has(key)));
  const up = abridge(keysOf(now, "up").filter((key) => wasDown.has(key)));
  return down.length + up.length === 0 ? undefined : { down, up };
}

function compareMaintenance(before: ReadonlyMap<string, AnnouncedInstance>, now: Instances): Statement[] {
  const reasonOf = (one: AnnouncedInstance) => (isInOwnMaintenance(one) ? one.maintenance : undefined);
  const changed = now.filter((one) => reasonOf(one) !== reasonOf(before.get(instanceKey(one)) ?? one));
  return [...new Set(changed.map(reasonOf))].slice(0, reasonsMax).flatMap((reason) =>
    state(
      reason === undefined ? "is out of maintenance" : `is in maintenance${reason && `: ${reason}`}`,
      changed.filter((one) => reasonOf(one) === reason),
    ),
  );
}

function state(text: string, instances: Instances): Statement[] {
  const services = abridge(instances.map(instanceKey));
  return services.length === 0 ? [] : [{ services, text: agree(text, services) }];
}
