/**
 * The members of a played cluster. Their names and tags are like those of machines in a cloud. Such a state shrinks to a
 * third when it is compressed. With numbered names in order, it would shrink to a ninth, and look too cheap.
 */

import { createHash } from "node:crypto";
import { emptyBytes } from "../../src/base/bytes.ts";
import type { Random } from "../../src/base/host.ts";
import { shuffle } from "../../src/memberlist/members/random-choice.ts";
import { encodeTags } from "../../src/serf/members/tags.ts";
import { encodePushPull } from "../../src/serf/push-pull-message.ts";
import type { NodeStateRecord } from "../../src/wire/messages.ts";
import { encodeStateExchange } from "../../src/wire/state-exchange.ts";
import { createVersionVector } from "../../src/wire/versions.ts";

export const playedPort = 8946;
const roles = ["web", "api", "worker", "cache", "db", "search", "queue", "batch"];
const versions = createVersionVector(2, { min: 2, max: 5, current: 5 });

/** Creates the record of a member. Its tag `build` changes with its incarnation. */
export function createRecord(index: number, incarnation: number): NodeStateRecord {
  const role = roles[index % roles.length]!;
  const tags = {
    build: String(incarnation),
    dc: "eu-west-1",
    env: "production",
    id: createDigits(`id ${index}`, 32).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"),
    port: "8300",
    role,
    version: `2.${index % 4}.0:${createDigits(`version ${index % 4}`, 8)}`,
    zone: `zone-${index % 3}`,
  };
  return {
    name: `${role}-i-0${createDigits(`name ${index}`, 16)}.eu-west-1.internal`,
    address: `127.1.${Math.floor(index / 250)}.${(index % 250) + 1}`,
    // HashiCorp Serf agents send an IPv4 address in 16 bytes, unless they were started with `-bind`.
    isAddressLong: true,
    port: playedPort,
    meta: encodeTags(tags, 5),
    incarnation,
    state: "alive",
    versions,
  };
}

/** Encodes a push/pull. Like HashiCorp Serf, it lists the members and their status times in random order. */
export function encodeState(records: readonly NodeStateRecord[], random: Random): Uint8Array {
  const nodes = [...records];
  shuffle(nodes, random);
  const userState = encodePushPull({
    kind: "push-pull",
    lamportTime: 2,
    statusTimes: new Map(nodes.map(({ name }) => [name, 1])),
    leftMembers: [],
    eventTime: 1,
    events: [],
    queryTime: 1,
    eventSums: emptyBytes,
  });
  shuffle(nodes, random);
  return encodeStateExchange({ join: false, nodes, userState });
}

/** Returns hexadecimal digits that look random, and are the same for the same `seed`. */
function createDigits(seed: string, count: number): string {
  return createHash("sha1").update(seed).digest("hex").slice(0, count);
}
