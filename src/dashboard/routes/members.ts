import * as v from "valibot";
import { roundTripTimes } from "../cluster/coordinates.ts";
import { Problem } from "../http/problem.ts";
import { defineRoute, json } from "../http/route.ts";
import { exampleMember, failure, member } from "../shared/schemas.ts";

const list = v.object({
  members: v.array(member),
  lastEventId: v.pipe(v.string(), v.description("Give it to /v1/events as `after` to miss no change.")),
});

const repeated = v.optional(v.array(v.string()));

export const listMembers = defineRoute({
  method: "GET",
  path: "/v1/members",
  openTo: "this-machine",
  summary: "List the members",
  description:
    "Returns all members, or those that match every parameter. Repeat `status` or `name` to get members with any of the values.",
  query: {
    status: v.optional(v.array(v.picklist(["alive", "leaving", "left", "failed"]))),
    name: repeated,
    tag: v.optional(
      v.pipe(
        v.array(v.pipe(v.string(), v.regex(/^[^=]/, "use key=value or key"))),
        v.description("`key=value`, or `key` for any value"),
      ),
    ),
  },
  answers: [
    { type: "application/json", schema: list, example: { members: [exampleMember], lastEventId: "5f0c9a1e-17" } },
  ],
  hasEtag: true,
  handle({ query }, { epoch, watch }) {
    const { events, members } = watch;
    // The ETag is weak, because `lastEventId` in the body also changes with events that change no member.
    const etag = `W/"${epoch}-${members.revision}"`;
    const caching = { ETag: etag, "Cache-Control": "no-cache" };
    const rows = members.render(query).map((row, i) => (i === 0 ? row : `,${row}`));
    // The body is sent in parts, so that slow clients share the members' JSON strings and need no copy each.
    const body = [`{"lastEventId":"${epoch}-${events.newest}","members":[`, ...rows, "]}"];
    return { type: "application/json", headers: caching, body };
  },
});

export const showMember = defineRoute({
  method: "GET",
  path: "/v1/members/{name}",
  openTo: "this-machine",
  summary: "Show one member",
  description:
    "The answer has the estimated round-trip times to the other living members, the nearest first. Members for which the agent has no network coordinates are left out. If the member has failed, the field `failure` shows the cause, who reported the failure, and when.",
  answers: [
    {
      type: "application/json",
      schema: v.object({
        member,
        failure: v.exactOptional(failure),
        roundTripTimes: v.array(v.object({ name: v.string(), ms: v.number() })),
      }),
      example: { member: exampleMember, roundTripTimes: [{ name: "db-1", ms: 0.42 }] },
    },
  ],
  async handle({ name, signal }, { coordinates, diagnostics, watch }) {
    const found = watch.members.get(name);
    if (found === undefined)
      throw new Problem(404, `No member has the name "${name}". GET /v1/members lists all members.`);
    if (found.status === "failed")
      return json({ member: found, failure: await diagnostics.failureOf(name, signal), roundTripTimes: [] });
    return json({ member: found, roundTripTimes: roundTripTimes(await coordinates.list(), name) });
  },
});

export const listCoordinates = defineRoute({
  method: "GET",
  path: "/v1/coordinates",
  summary: "List the network coordinates of the living members",
  description:
    "From the coordinates of two members `a` and `b`, you can estimate their round-trip time in seconds. Take the length of the vector `a.vec - b.vec`, and add the `height` of both members. Then add the `adjustment` of both, unless that would make the result zero or negative.",
  answers: [
    {
      type: "application/json",
      schema: v.object({
        coordinates: v.array(
          v.object({
            name: v.string(),
            vec: v.array(v.number()),
            height: v.number(),
            adjustment: v.number(),
            error: v.number(),
          }),
        ),
      }),
      example: {
        coordinates: [{ name: "web-1", vec: [0.01, 0.002], height: 0.00001, adjustment: 0, error: 0.2 }],
      },
    },
  ],
  async handle(_, { coordinates }) {
    const places = await coordinates.list();
    return json({ coordinates: places.map(({ name, coordinate }) => ({ name, ...coordinate })) });
  },
});
