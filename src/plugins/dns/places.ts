/** Determines the names of the zone under which a member is found. */

import { ipToBytes } from "../../base/address.ts";
import { healthTag, isServing } from "../../base/services.ts";
import { isAvailable, servicesOf } from "../../services/instances.ts";
import type { PluginMember } from "../plugin.ts";
import { keyOf, type Labels, labelsFor, reverseName } from "./names.ts";
import { encodeData, type RecordData } from "./response.ts";

export interface ZoneMember {
  /** The name NODE.node.ZONE. */
  readonly labels: Labels;
  readonly address: RecordData | undefined;
  readonly tags: Readonly<Record<string, string>>;
  /** The ports of its available services, by name. */
  readonly services: ReadonlyMap<string, number>;
}

/** "between" is a name that only exists because longer names contain it. */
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
 * The maximum length of a name that precedes "node", "role" or "tag" alone, and of each of two names that precede
 * "tag". With a zone of 40 bytes, the total stays within 255 bytes.
 */
const singleBytesMax = 190;
const pairedBytesMax = 100;

/** Computes the names of members. Caches them by member object, because only a few members change at a time. */
export class Placing {
  private readonly zone: Labels;
  private readonly known = new WeakMap<PluginMember, PlacedMember>();

  constructor(zone: Labels) {
    this.zone = zone;
  }

  place(member: PluginMember): PlacedMember {
    let placed = this.known.get(member);
    if (placed === undefined) {
      placed = this.workOut(member);
      this.known.set(member, placed);
    }
    return placed;
  }

  nodeLabels(name: string): Labels {
    return this.within("node", labelsFor(name, singleBytesMax));
  }

  private workOut(source: PluginMember): PlacedMember {
    const { name, address, tags } = source;
    const available = servicesOf(source).filter(isAvailable);
    const services = new Map(available.map(({ service, port }) => [service, port]));
    const bytes = ipToBytes(address);
    const type = bytes?.length === 16 ? "AAAA" : "A";
    const data = bytes === undefined ? undefined : encodeData({ type, data: address });
    const member: ZoneMember = { labels: this.nodeLabels(name), address: data, tags, services };
    const names = [...this.placesAt(member.labels, "node")];
    for (const [key, value] of Object.entries(tags)) {
      // A node with failing checks keeps its own name, but clients that ask for a service do not get its address.
      if (key !== healthTag && !isServing({ tags })) continue;
      if (key === "role") names.push(...this.placesAt(this.within("role", labelsFor(value, singleBytesMax)), "group"));
      const keyLabels = this.within("tag", labelsFor(key, pairedBytesMax));
      names.push(...this.placesAt(keyLabels, "group"));
      if (value === "") continue;
      names.push(...this.placesAt([...labelsFor(value, pairedBytesMax), ...keyLabels], "group"));
    }
    for (const { service } of available) names.push(placeAt(this.within("service", [service]), "service"));
    if (bytes !== undefined) names.push(placeAt(reverseName(bytes), "reverse"));
    return { member, places: names };
  }

  private within(word: string, labels: Labels): Labels {
    return [...labels, word, ...this.zone];
  }

  /** Returns the name itself and the names between it and the zone. */
  private placesAt(labels: Labels, kind: EntryKind): readonly Place[] {
    const countBetween = Math.max(0, labels.length - this.zone.length - 2);
    const between = Array.from({ length: countBetween }, (_, index) => placeAt(labels.slice(index + 1), "between"));
    return [placeAt(labels, kind), ...between];
  }
}

function placeAt(labels: Labels, kind: EntryKind): Place {
  return { labels, key: keyOf(labels), kind };
}
