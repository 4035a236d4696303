/** The schemas of the API, for its OpenAPI document and for the validation of requests. */

import * as v from "valibot";
import { causeCodes, statuses } from "../../services/status/status.ts";
import { runEvent, runState } from "./run-schemas.ts";
import { changeKinds } from "./statements.ts";

export const timeMs = v.pipe(v.number(), v.description("Milliseconds since 1970."));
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
  unlistedSinceMs: v.pipe(
    v.exactOptional(timeMs),
    v.description("Only for a failed or left member that the agent has forgotten in a restart."),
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
    tagChanges: v.exactOptional(
      v.array(v.object({ tag: v.string(), from: v.exactOptional(v.string()), to: v.exactOptional(v.string()) })),
    ),
    instances: v.pipe(
      v.exactOptional(v.object({ down: v.array(v.string()), up: v.array(v.string()) })),
      v.description(
        'Only in the history: instances whose health checks began or ceased to fail. A long list ends in "N more".',
      ),
    ),
    changes: v.pipe(
      v.exactOptional(
        v.array(
          v.object({
            kind: v.exactOptional(v.picklist(changeKinds)),
            services: v.array(v.string()),
            text: v.string(),
            version: v.exactOptional(v.string()),
          }),
        ),
      ),
      v.description(
        "Only in the history: instances that were added or removed, whose maintenance began or ended, or that are behind a release.",
      ),
    ),
    site: v.pipe(
      v.exactOptional(
        v.object({
          service: v.string(),
          url: v.string(),
          change: v.picklist(["down", "works", "redirects", "expiring"]),
          untilMs: v.exactOptional(timeMs),
        }),
      ),
      v.description("Only in the history: a change of a URL. `members` is empty, and `changes` has the text."),
    ),
    outage: v.pipe(
      v.exactOptional(v.object({ service: v.string(), change: v.picklist(["down", "works"]) })),
      v.description("Only in the history: like `site`, for an outage in which no URL is known to fail."),
    ),
    checks: v.pipe(
      v.exactOptional(
        v.array(
          v.object({ member: v.string(), name: v.string(), result: v.string(), output: v.exactOptional(v.string()) }),
        ),
      ),
      v.description("Only in the history: the checks that began to fail, if their member answered."),
    ),
  }),
  v.object({
    timeMs,
    kind: v.picklist(["user", "query"]),
    name: v.string(),
    ...payload,
    lamportTime: v.pipe(count, v.description("0 for a query that the dashboard has sent only to other members.")),
  }),
  v.object({ timeMs, kind: v.literal("agent"), connected: v.boolean(), problem: v.exactOptional(v.string()) }),
  v.object({ timeMs, kind: v.literal("missed"), count: v.exactOptional(count), reason: v.exactOptional(v.string()) }),
]);

export const failure = v.object({
  atMs: timeMs,
  declaredBy: v.string(),
  accusers: v.pipe(
    v.array(v.object({ name: v.string(), sinceMs: timeMs })),
    v.description("The first has reported it, the others have confirmed it."),
  ),
  cause: v.pipe(
    v.picklist(["refused", "no-answer", "unknown"]),
    v.description("How the agent's own connection to the member ended, at `causeMs`."),
  ),
  causeMs: timeMs,
});

/** The history also has the kinds "failure" and "run", which the stream of events lacks. */
export const historyEvent = v.union([
  event,
  v.object({ timeMs, kind: v.literal("failure"), name: v.string(), failure }),
  v.object({ timeMs, ...runEvent }),
]);

export const problem = v.object({
  title: v.string(),
  status: count,
  detail: v.string(),
  wrong: v.pipe(
    v.exactOptional(v.object({ parameter: v.string(), reason: v.string() })),
    v.description("Only if a query parameter has a wrong value."),
  ),
});

/** The schemas that the OpenAPI document defines once by name, and refers to elsewhere. */
export const namedSchemas = { Tags: tags, Member: member, Event: event, Problem: problem };

export const serviceStatus = v.object({
  service: v.string(),
  status: v.picklist(statuses),
  code: v.pipe(v.picklist(causeCodes), v.description("The kind of the cause. Later versions can add codes.")),
  cause: v.pipe(v.string(), v.description("Empty if it is up.")),
});

export const span = v.object({ fromMs: timeMs, untilMs: timeMs });

export const outage = v.object({
  fromMs: timeMs,
  untilMs: v.pipe(v.exactOptional(timeMs), v.description("Absent while it lasts.")),
  cause: v.pipe(v.string(), v.description("The cause at its beginning.")),
  isPlanned: v.pipe(v.boolean(), v.description("All instances were in maintenance or drained.")),
  isPartial: v.pipe(v.boolean(), v.description("The server has not seen its beginning or its end.")),
});

export const outages = v.object({
  nowMs: v.pipe(timeMs, v.description("The time of the server's last look.")),
  watched: v.pipe(v.array(span), v.description("Nothing is known about other times.")),
  services: v.array(
    v.object({
      name: v.string(),
      sinceMs: v.pipe(timeMs, v.description("Nothing is known about earlier times.")),
      outages: v.array(outage),
      deploys: v.array(v.object({ timeMs, id: v.string(), version: v.string(), state: runState })),
    }),
  ),
});

export const balancerPool = v.object({
  member: v.string(),
  balancer: v.pipe(v.string(), v.description("The instance of the plugin. Empty if its member does not answer.")),
  name: v.pipe(v.string(), v.description("Empty if the balancer's pools are not known.")),
  services: v.array(v.string()),
  state: v.picklist(["down", "impaired", "unknown", "standby", "up"]),
  reason: v.pipe(v.string(), v.description("Why it is not up.")),
  hosts: v.array(v.string()),
  ports: v.pipe(v.array(v.number()), v.description("Where it takes its clients, if the plugin opens the port.")),
  servers: v.array(
    v.object({
      endpoint: v.string(),
      use: v.picklist(["takes", "checking", "unreachable", "missing", "idle"]),
      node: v.exactOptional(v.string()),
    }),
  ),
});
