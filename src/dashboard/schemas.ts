/** The shapes of the API, for the description of it and for the check of requests. */

import * as v from "valibot";

const timeMs = v.pipe(v.number(), v.description("Milliseconds since 1970."));
const count = v.pipe(v.number(), v.integer(), v.minValue(0));
export const tags = v.record(v.string(), v.string());

export const member = v.object({
  name: v.string(),
  address: v.string(),
  port: count,
  tags,
  status: v.picklist(["alive", "leaving", "left", "failed"]),
  versions: v.object({
    protocolMin: count,
    protocolMax: count,
    protocolCurrent: count,
    delegateMin: count,
    delegateMax: count,
    delegateCurrent: count,
  }),
  suspicion: v.pipe(
    v.exactOptional(v.object({ sinceMs: timeMs, accusers: v.array(v.object({ name: v.string(), sinceMs: timeMs })) })),
    v.description("Only while other members cannot reach this member. HashiCorp Serf agents do not report it."),
  ),
});

export const exampleMember = {
  name: "web-1",
  address: "10.0.0.5",
  port: 7946,
  tags: { role: "web" },
  status: "alive",
  versions: {
    protocolMin: 1,
    protocolMax: 5,
    protocolCurrent: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCurrent: 4,
  },
} as const;

/** The fields of a payload. */
export const payload = {
  payload: v.string(),
  payloadBase64: v.pipe(v.exactOptional(v.string()), v.description("Only if the payload is not UTF-8.")),
};

export const event = v.variant("kind", [
  v.object({
    timeMs,
    kind: v.picklist([
      "member-join",
      "member-leave",
      "member-failed",
      "member-update",
      "member-reap",
      "member-suspicion",
    ]),
    members: v.array(member),
  }),
  v.object({ timeMs, kind: v.picklist(["user", "query"]), name: v.string(), ...payload, lamportTime: count }),
  v.object({ timeMs, kind: v.literal("agent"), connected: v.boolean(), problem: v.exactOptional(v.string()) }),
  v.object({ timeMs, kind: v.literal("missed"), count: v.exactOptional(count) }),
]);

export const problem = v.object({ title: v.string(), status: count, detail: v.string() });

/** The schemas that have a name in the description. */
export const namedSchemas = { Tags: tags, Member: member, Event: event, Problem: problem };
