/** Determines the names of the zone under which a member is found. */

import { ipToBytes } from "../../../base/address.ts";
import { balancerTag, healthTag, isNodeHealthy, listTag } from "../../../base/cluster/services.ts";
import type { PluginMember } from "../../plugin.ts";
import { keyOf, type Labels, labelsFor, reverseName } from "./names.ts";
import { type MemberOptions, remembered, ZoneMember } from "./zone-member.ts";

/** The kinds of names in the zone. A "between" name, such as "node.serf", exists only because names below it do. */
export type EntryKind = "apex" | "node" | "group" | "service" | "reverse" | "between";

export interface Place {
  readonly labels: Labels;
  readonly key: string;
  readonly kind: EntryKind;
}

export interface PlacedMember {
  readonly member: ZoneMember;
  readonly places: readonly Place[];
}

/**
 * The maximum length of NAME in NAME.node.ZONE and NAME.role.ZONE ("single"), and of each of VALUE and KEY in
 * VALUE.KEY.tag.ZONE ("paired"). With a zone of 40 bytes, the whole name stays within the 255 bytes of DNS.
 */
const singleBytesMax = 190;
const pairedBytesMax = 100;

/** Computes the names of members. Caches them by member object, because only a few members change at a time. */
export class Placing {
  private readonly options: MemberOptions;
  private readonly known = new WeakMap<PluginMember, PlacedMember>();

  constructor(options: MemberOptions) {
    this.options = options;
  }

  place(member: PluginMember): PlacedMember {
    return remembered(this.known, member, () => this.workOut(member));
  }

  nodeLabels(name: string): Labels {
    return this.within("node", labelsFor(name, singleBytesMax));
  }

  private workOut(source: PluginMember): PlacedMember {
    const { name, address, tags } = source;
    const bytes = ipToBytes(address);
    const member = new ZoneMember(source, this.nodeLabels(name), this.options);
    const names = [...this.placesAt(member.node.labels, "node")];
    for (const [key, value] of Object.entries(tags)) {
      if (key === listTag || key === balancerTag) continue;
      // A node with failing checks keeps its own name, but clients that ask for a service do not get its address.
      if (key !== healthTag && !isNodeHealthy({ tags })) continue;
      if (key === "role") names.push(...this.placesAt(this.within("role", labelsFor(value, singleBytesMax)), "group"));
      const keyLabels = this.within("tag", labelsFor(key, pairedBytesMax));
      names.push(...this.placesAt(keyLabels, "group"));
      if (value === "") continue;
      names.push(...this.placesAt([...labelsFor(value, pairedBytesMax), ...keyLabels], "group"));
    }
    for (const [service, available] of member.services)
      if (available.length > 0) names.push(placeAt(this.within("service", [service]), "service"));
    if (bytes !== undefined) names.push(placeAt(reverseName(bytes), "reverse"));
    return { member, places: names };
  }

  private within(word: string, labels: Labels): Labels {
    return [...labels, word, ...this.options.zone];
  }

  /** Returns the name itself and its parent names below "node.ZONE", "role.ZONE" or "tag.ZONE". */
  private placesAt(labels: Labels, kind: EntryKind): readonly Place[] {
    const countBetween = Math.max(0, labels.length - this.options.zone.length - 2);
    const between = Array.from({ length: countBetween }, (_, index) => placeAt(labels.slice(index + 1), "between"));
    return [placeAt(labels, kind), ...between];
  }
}

function placeAt(labels: Labels, kind: EntryKind): Place {
  return { labels, key: keyOf(labels), kind };
}
