/** Turns the lists of a member's instances into events for the history. Tags alone cannot show these changes. */

import type { AnnouncedInstance } from "../../base/cluster/service-instance.ts";
import { versionTag } from "../../base/cluster/services.ts";
import { abridge } from "../../base/text/abridge.ts";
import { isInOperatorMaintenance, isServiceDrain } from "../../services/drain-marks.ts";
import { instanceKey, isAvailable, parseInstanceKey } from "../../services/instances.ts";
import { isPlaceholder } from "../../services/own/deployed.ts";
import { adviseOnBehind, catchUpCommand, phraseBehind } from "../../services/releases/behind-text.ts";
import type { MemberEvent } from "../shared/cluster-event.ts";
import {
  addedPhrase,
  type Phrase,
  phraseMaintenance,
  removedPhrase,
  type StoredStatement,
  stateAbout,
} from "../shared/statements.ts";
import type { Topic } from "./history.ts";

type Change = readonly [Topic, Pick<MemberEvent, "changes" | "instances">];
type Instances = readonly AnnouncedInstance[];

type InstanceName = Pick<AnnouncedInstance, "service" | "id">;

interface KnownMember {
  readonly instances: Instances;
  /** The keys of the instances that have never been available. */
  readonly neverAvailable: ReadonlySet<string>;
  /** The instances that the history last reported as down. A removed instance stays here until its service recovers. */
  readonly down: readonly InstanceName[];
}

/** The most reasons of one kind that an event names. Each of a member's thousand instances can have its own. */
const reasonsMax = 5;
/**
 * The most instances of one member that are remembered as down. A member can have only about half as many instances at
 * a time, so this limit drops only instances that have been removed.
 */
const downMax = 2_048;

export class InstanceChanges {
  private readonly known = new Map<string, KnownMember>();

  /**
   * Restores which instances were down from the saved events, the oldest first. So a recovery is noticed even if it
   * happened while the dashboard was not running.
   */
  resume(events: readonly MemberEvent[]): void {
    for (const { instances, members } of events) {
      if (instances === undefined || members[0] === undefined) continue;
      const recovered = new Set(instances.up.map((key) => parseInstanceKey(key).service));
      const before = this.known.get(members[0].name)?.down ?? [];
      const down = [
        ...before.filter(({ service }) => !recovered.has(service)),
        ...instances.down.map(parseInstanceKey),
      ];
      this.known.set(members[0].name, { instances: [], neverAvailable: new Set(), down: down.slice(-downMax) });
    }
  }

  /** Returns what has changed since the last call for this member. In the first call, all instances count as added. */
  diffInstances(member: string, announced: Instances): Change[] {
    const now = announced.filter((one) => !isPlaceholder(one));
    const { down = [], instances: old = [], neverAvailable: unproven = new Set() } = this.known.get(member) ?? {};
    const before = new Map(old.map((one) => [instanceKey(one), one]));
    const isNew = (one: AnnouncedInstance) => !before.has(instanceKey(one)) || unproven.has(instanceKey(one));
    const stillUnproven = now.filter((one) => isNew(one) && !isAvailable({ health: one.verdict }));
    const { failed, recovered, stillDown } = compareVerdicts(down, now);
    this.known.set(member, {
      instances: now,
      neverAvailable: new Set(stillUnproven.map(instanceKey)),
      down: stillDown,
    });
    const present = new Set(now.map(instanceKey));
    const comings = [
      ...writeStatement(
        addedPhrase,
        now.filter((one) => !before.has(instanceKey(one))),
      ),
      ...writeStatement(
        removedPhrase,
        old.filter((one) => !present.has(instanceKey(one))),
      ),
    ];
    // A new container often fails its first checks. So new instances get a separate topic, where they cannot push real
    // failures out of the history.
    const isProven = (one: AnnouncedInstance) => !isNew(one);
    const ofNew = listHealthChanges(failed.filter(isNew), recovered.filter(isNew));
    const ofProven = listHealthChanges(failed.filter(isProven), recovered.filter(isProven));
    const standing = [...compareMaintenance(before, now), ...compareBehind(member, old, now)];
    const changes: (Change | false | undefined)[] = [
      comings.length > 0 && ["instances", { changes: comings }],
      ofNew && ["instances", { instances: ofNew }],
      ofProven && ["health", { instances: ofProven }],
      standing.length > 0 && ["members", { changes: standing }],
    ];
    return changes.filter((change) => typeof change === "object");
  }

  forget(member: string): void {
    this.known.delete(member);
  }
}

/**
 * Finds the instances whose checks have begun to fail, and those that have recovered or have replaced a failed one.
 * The verdict of an instance that a deploy drains counts only after the drain.
 */
function compareVerdicts(down: readonly InstanceName[], now: Instances) {
  const undrained = now.filter(({ maintenance }) => !isServiceDrain(maintenance));
  const wasDown = new Set(down.map(instanceKey));
  const present = new Set(now.map(instanceKey));
  const lost = new Set(down.flatMap((one) => (present.has(instanceKey(one)) ? [] : one.service)));
  const failed = undrained.filter((one) => one.verdict === "down" && !wasDown.has(instanceKey(one)));
  const recovered = undrained.filter(
    (one) => one.verdict === "up" && (wasDown.has(instanceKey(one)) || lost.has(one.service)),
  );
  const isUp = new Set(recovered.map(instanceKey));
  const replaced = new Set(recovered.map(({ service }) => service));
  const remaining = down.filter((one) =>
    present.has(instanceKey(one)) ? !isUp.has(instanceKey(one)) : !replaced.has(one.service),
  );
  return { failed, recovered, stillDown: [...remaining, ...failed].slice(-downMax) };
}

function listHealthChanges(failed: Instances, recovered: Instances): MemberEvent["instances"] {
  if (failed.length + recovered.length === 0) return undefined;
  return { down: abridge(failed.map(instanceKey)), up: abridge(recovered.map(instanceKey)) };
}

function compareMaintenance(before: ReadonlyMap<string, AnnouncedInstance>, now: Instances): StoredStatement[] {
  const reasonOf = (one: AnnouncedInstance) => (isInOperatorMaintenance(one) ? one.maintenance : undefined);
  const changed = now.filter((one) => reasonOf(one) !== reasonOf(before.get(instanceKey(one)) ?? one));
  return [...new Set(changed.map(reasonOf))].slice(0, reasonsMax).flatMap((reason) =>
    writeStatement(
      phraseMaintenance(reason),
      changed.filter((one) => reasonOf(one) === reason),
    ),
  );
}

/** Reports each service that has fallen behind a release, has failed to catch up, or is no longer behind. */
function compareBehind(node: string, old: Instances, now: Instances): StoredStatement[] {
  const byService = (instances: Instances) =>
    new Map(instances.flatMap((one) => (one.behind ? [[one.service, one]] : [])));
  const [was, is] = [byService(old), byService(now)];
  const news = [...is].flatMap(([service, { behind, tags = {}, verdict }]) => {
    const { catchUp, release } = was.get(service)?.behind ?? {};
    if (release === behind!.release && (catchUp === "failed" || behind!.catchUp !== "failed")) return [];
    const one = { behind: behind!, health: verdict, node, service, tags };
    const text = `${phraseBehind(one)}. ${adviseOnBehind(one)}: ${catchUpCommand(one)}`;
    return stateAbout([service], { kind: "behind", text });
  });
  const mended = [...was.keys()].filter((service) => !is.has(service) && now.some((one) => one.service === service));
  return [...news.slice(0, reasonsMax), ...stateAbout(abridge(mended), { kind: "up", text: "is no longer behind" })];
}

function writeStatement(phrase: Phrase, instances: Instances): StoredStatement[] {
  const version = instances.length === 1 ? instances[0]!.tags?.[versionTag] : undefined;
  const statements = stateAbout(abridge(instances.map(instanceKey)), phrase);
  return statements.map((one) => ({ ...one, ...(version && { version }) }));
}
