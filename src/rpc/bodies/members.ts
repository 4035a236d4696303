/** The RPC bodies that describe members: lists, coordinates, and the events of `stream`. */

import * as v from "valibot";
import type { Read } from "./body-reader.ts";
import { body, byte, bytes, flag, integer, number, text, textMap, unsigned, wallTime } from "./fields.ts";

/** The suspicion against a member, if there is one. Only serf-ts sends it, and HashiCorp Serf's clients ignore it. */
const suspicionRecord = v.object({
  Accusers: v.nullish(v.array(v.object({ Name: text, Since: wallTime })), () => []),
  Since: wallTime,
});

const memberRecord = v.object({
  /** The IP address: 4 or 16 bytes. */
  Addr: bytes,
  DelegateCur: byte,
  DelegateMax: byte,
  DelegateMin: byte,
  /** The member's `KnownInstances` as JSON. Only serf-ts sends it, on request, if tags omit some instances. */
  Instances: v.exactOptional(v.string()),
  Name: text,
  Port: integer(0, 65_535),
  ProtocolCur: byte,
  ProtocolMax: byte,
  ProtocolMin: byte,
  Status: text,
  Suspicion: v.exactOptional(suspicionRecord),
  Tags: textMap,
});

/** A network coordinate. Its fields are in seconds, except `Error`, which is a ratio. */
const coordinateRecord = v.object({
  Adjustment: number,
  Error: number,
  Height: number,
  Vec: v.nullish(v.array(number), () => []),
});

const readCoordinate = body(coordinateRecord);
const readMember = body(memberRecord);
export type CoordinateRecord = Read<typeof readCoordinate>;
export type MemberRecord = Read<typeof readMember>;

export const getCoordinate = {
  request: body(v.object({ Node: text })),
  response: body(
    v.object({
      /** All fields of the coordinate are zero if `Ok` is false. */
      Coord: v.nullish(coordinateRecord, () => v.parse(coordinateRecord, {})),
      Ok: flag,
    }),
  ),
};

const memberRecords = v.nullish(v.array(memberRecord), () => []);
const digests = v.exactOptional(v.array(v.string()));

export const memberList = body(v.object({ Members: memberRecords }));

/**
 * To poll for changes, a client sends the `Digests` of the last response as `Known`. The response then has a digest for
 * each matching member, but `Members` has only the members whose digest is not in `Known`. With `Instances`, `ReleaseOf`
 * adds what each member announces about the release of that service.
 */
export const membersFiltered = {
  request: body(
    v.object({
      Instances: v.exactOptional(v.boolean()),
      Known: digests,
      Name: text,
      ReleaseOf: v.exactOptional(text),
      Status: text,
      Tags: textMap,
    }),
  ),
  response: body(v.object({ Digests: digests, Members: memberRecords })),
};

/**
 * A record of `stream`. A member event has `Members`. User events and queries have the other fields, and only a query
 * has an `ID`.
 */
export const eventRecord = body(
  v.object({
    Coalesce: flag,
    Event: text,
    ID: unsigned,
    LTime: unsigned,
    Members: v.nullish(v.array(memberRecord), () => []),
    Name: text,
    Payload: bytes,
    /**
     * The number of records lost at this point, if `Event` is "missed". Only serf-ts sends it, and only if the client
     * has set `Missed` in its request.
     */
    Missed: unsigned,
  }),
);
