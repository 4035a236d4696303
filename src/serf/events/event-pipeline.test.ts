import * as fc from "fast-check";
import { expect, test } from "vitest";
import { serfMember } from "../../../test/support/fakes/members.ts";
import { SimulatedNetwork } from "../../simulator/index.ts";
import type { SerfMember } from "../members/member.ts";
import { EventPipeline } from "./event-pipeline.ts";
import type { MemberEventKind, SerfEvent } from "./events.ts";

const anyStep = fc.record({
  name: fc.constantFrom("a", "b", "c"),
  kind: fc.constantFrom<MemberEventKind[]>(
    "member-join",
    "member-leave",
    "member-failed",
    "member-update",
    "member-reap",
  ),
  address: fc.constantFrom("10.0.0.1", "10.0.0.2", "10.0.0.3"),
  role: fc.constantFrom("web", "db"),
  pauseMs: fc.constantFrom(0, 0, 10, 600, 1500),
});
type Step = typeof anyStep extends fc.Arbitrary<infer T> ? T : never;

/** Models a load balancer's script: joins add a server, updates change it, leaves and failures remove it. */
class Balancer {
  readonly roles = new Map<string, string | undefined>();

  handle(event: SerfEvent): void {
    if (!("members" in event)) return;
    for (const { address, tags } of event.members) {
      if (event.kind === "member-join") this.roles.set(address, tags["role"]);
      if (event.kind === "member-update" && this.roles.has(address)) this.roles.set(address, tags["role"]);
      if (event.kind === "member-leave" || event.kind === "member-failed") this.roles.delete(address);
    }
  }
}

/** Members that come, change and go, as Serf sees them: no two live ones at one address. */
class Cluster {
  private readonly members = new Map<string, SerfMember>();

  get live(): readonly SerfMember[] {
    return [...this.members.values()].filter(({ status }) => status === "alive");
  }

  /** Applies a step and returns its event, or undefined if the step cannot happen in the present state. */
  take(step: Step): SerfEvent | undefined {
    const before = this.members.get(step.name);
    const after = before?.status === "alive" ? changeLive(before, step) : this.changeGone(before, step);
    if (after === undefined) return undefined;
    if (step.kind === "member-reap") this.members.delete(step.name);
    else this.members.set(step.name, after);
    return { kind: step.kind, members: [after] };
  }

  private changeGone(before: SerfMember | undefined, { name, kind, address, role }: Step): SerfMember | undefined {
    if (kind === "member-reap") return before;
    // A failed member leaves only by an operator's `force-leave`.
    if (kind === "member-leave" && before?.status === "failed") return { ...before, status: "left" };
    const isFree = this.live.every((other) => other.address !== address);
    return kind === "member-join" && isFree ? serfMember(name, { address, tags: { role } }) : undefined;
  }
}

function changeLive(before: SerfMember, { kind, role }: Step): SerfMember | undefined {
  if (kind === "member-update") return { ...before, tags: { role } };
  if (kind === "member-leave") return { ...before, status: "left" };
  return kind === "member-failed" ? { ...before, status: "failed" } : undefined;
}

test.each(["leading", "trailing"] as const)(
  "with %s coalescing, a script that follows member events ends up with exactly the live members",
  async (coalesce) => {
    const periods = {
      coalescePeriodMs: 3000,
      quiescentPeriodMs: 1000,
      userCoalescePeriodMs: 0,
      userQuiescentPeriodMs: 0,
    };
    const follow = (story: readonly Step[]) => {
      const network = new SimulatedNetwork({ seed: 1 });
      const balancer = new Balancer();
      const host = network.createHost({ address: "10.0.0.1" });
      const pipeline = new EventPipeline({ coalesce, ...periods }, host, (event) => balancer.handle(event));
      const cluster = new Cluster();
      for (const step of story) {
        const event = cluster.take(step);
        if (event === undefined) continue;
        pipeline.report(event);
        network.run(step.pauseMs);
      }
      network.run(3000);
      const servers = cluster.live.map(({ address, tags }) => [address, tags["role"]] as const);
      expect(balancer.roles).toEqual(new Map(servers));
    };
    await fc.assert(fc.property(fc.array(anyStep, { maxLength: 30 }), follow), { numRuns: 500 });
  },
);

test.each([
  [3_000, 1_000, ["user", "query"]],
  [0, 1_000, ["member-join", "user", "query"]],
  [3_000, 0, ["member-join", "user", "query"]],
])(
  "with periods of %i and %i ms for members, the listener gets %j at once",
  (coalescePeriodMs, quiescentPeriodMs, kinds) => {
    const host = new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" });
    const told: string[] = [];
    const periods = { coalescePeriodMs, quiescentPeriodMs, userCoalescePeriodMs: 0, userQuiescentPeriodMs: 0 };
    const pipeline = new EventPipeline({ coalesce: "trailing", ...periods }, host, ({ kind }) => told.push(kind));
    pipeline.report({ kind: "member-join", members: [serfMember("a")] });
    for (const kind of ["user", "query"]) pipeline.report({ kind } as SerfEvent);
    expect(told).toEqual(kinds);
  },
);

test("the join of a live member is repeated after the failure of another at its address", () => {
  const host = new SimulatedNetwork({ seed: 1 }).createHost({ address: "10.0.0.1" });
  const balancer = new Balancer();
  const periods = { coalescePeriodMs: 9, quiescentPeriodMs: 9, userCoalescePeriodMs: 0, userQuiescentPeriodMs: 0 };
  const pipeline = new EventPipeline({ coalesce: "trailing", ...periods }, host, (event) => balancer.handle(event));
  pipeline.report({ kind: "member-join", members: [serfMember("old"), serfMember("new", { tags: { role: "web" } })] });
  pipeline.flush();
  pipeline.report({ kind: "member-failed", members: [serfMember("old", { status: "failed" })] });
  pipeline.flush();
  expect([...balancer.roles]).toEqual([["10.0.0.1", "web"]]);
});
