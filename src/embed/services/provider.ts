import { expectRecord } from "../../async/arguments.ts";
import { completed } from "../../async/completed.ts";
import { isRecord } from "../../async/wrong-types.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { listTag, serviceTag } from "../../base/services.ts";
import { withoutUndefined } from "../../base/without-undefined.ts";
import type { Tags } from "../../serf/members/member.ts";
import { checkRoom, needsList } from "../../services/announced-tags.ts";
import { type Declaration, expectFewInstances, readFields, toAnnounced } from "../../services/declaration.ts";
import { functionCheckOptions, probeFunction } from "../../services/function-check.ts";
import type { WatchDeps } from "../../services/instance-watch.ts";
import { instanceKey } from "../../services/instances.ts";
import { OwnInstances } from "../../services/own-instances.ts";
import type { ServiceDeps } from "./deps.ts";
import type { ProvidedInstance, ProvideOptions } from "./types.ts";

/** The time in which others fetch a list, and balancers change their pools or reload. */
const drainMs = 3_000;

/** The instances of an embedded node. From the first one on, all changes of its tags pass through here. */
export class Provider {
  /** The tags that the program has set. */
  tags: Tags;
  private readonly deps: ServiceDeps;
  private readonly instances: OwnInstances;
  private readonly provided = new Map<Declaration, ProvideOptions["check"]>();
  /** A program may pass back the tags that its node announces. These must not become its own, and outlast a drain. */
  private readonly ownedTags = new Set([listTag]);
  private readonly drainers = new Set<() => void>();

  constructor(deps: ServiceDeps) {
    const { serf, host, catalog } = deps;
    this.deps = deps;
    this.tags = serf.tags.own;
    this.instances = new OwnInstances([], {
      timers: host.timers,
      logger: host.logger,
      tags: () => Object.fromEntries(Object.entries(this.tags).filter(([key]) => !this.ownedTags.has(key))),
      probe: (one, signal) => new Promise((resolve) => deps.context(() => resolve(this.probe(one, signal)))),
    });
    this.instances.firstTags(serf.localMember.address);
    this.instances.start(serf, catalog);
  }

  /** Changes nothing if it throws. */
  add(options: ProvideOptions): ProvidedInstance {
    const { serf, network } = this.deps;
    const one = readOptions(options);
    const declared = [...this.provided.keys(), one];
    if (declared.find((other) => instanceKey(other) === instanceKey(one)) !== one)
      throw invalid(`this node already provides ${instanceKey(one)}. Drain it first, or choose another id`);
    if (network === undefined && isRecord(options.check))
      throw new SerfError("NOT_SUPPORTED", "with the option host, a check must be a function");
    expectFewInstances(declared.length);
    checkRoom(this.tags, [...this.announced, toAnnounced(one)], serf.protocolVersion);
    this.provided.set(one, options.check);
    this.ownedTags.add(serviceTag(one.service, one.port, "up")[0]);
    this.instances.set(declared);
    this.instances.publish(serf);
    return { drain: () => this.drain([one]) };
  }

  /** Never rejects, because the program must go on to finish its requests. */
  async drain(drained = [...this.provided.keys()]): Promise<void> {
    const { serf, host, keepingAlive } = this.deps;
    for (const one of drained) this.provided.delete(one);
    this.instances.set([...this.provided.keys()]);
    if (serf.state === "left" || serf.state === "shutdown") return;
    const sent = this.publish().catch((error: unknown) =>
      host.logger.log("WARN", `serf: some members may not know of the drain yet: ${messageOf(error)}`),
    );
    const followed = new Promise<void>((resolve) => {
      this.drainers.add(resolve);
      host.timers.after(drainMs, () => void sent.then(() => this.drainers.delete(resolve) && resolve()));
    });
    return keepingAlive(followed);
  }

  /** As in an agent, a longer tag must not push services out of the tags. */
  setTags(tags: Tags): Promise<void> {
    const { announced } = this;
    checkRoom(tags, announced, this.deps.serf.protocolVersion, needsList(this.tags, announced));
    this.tags = tags;
    return this.publish();
  }

  /** Called after the shutdown of the node, when timers may no longer fire. */
  stop(): void {
    this.instances.stop();
    for (const wake of this.drainers) wake();
  }

  private get announced() {
    return [...this.provided.keys()].map((one) => toAnnounced(one));
  }

  private publish(): Promise<void> {
    return completed((done) => this.instances.publish(this.deps.serf, done));
  }

  private async probe(one: Declaration, signal: AbortSignal): ReturnType<WatchDeps["probe"]> {
    const { serf, host, network } = this.deps;
    const check = this.provided.get(one);
    if (typeof check === "function") return probeFunction(check, host.timers);
    if (network === "test") return { level: "passed", text: "not run in a test" };
    const { probeInstance } = await import("../../services/probe.ts");
    return probeInstance(one, signal, () => serf.localMember.address);
  }
}

function readOptions(options: ProvideOptions): Declaration {
  expectRecord("a service", options);
  const { check, tags = {}, ...others } = withoutUndefined(options);
  expectRecord("tags", tags);
  // In a file, these values choose the default. In a program, they are the mistake of an unset variable.
  for (const [key, value] of Object.entries(others))
    if (value === null || value === "") throw invalid(`${key} must not be null or empty`);
  if (check !== undefined && typeof check !== "function" && !isRecord(check))
    throw invalid('check must be a function or an object such as { http: "/health" }');
  const fields = {
    ...others,
    tags: withoutUndefined(tags),
    ...(isRecord(check) && { check: withoutUndefined(check) }),
  };
  const read = readFields(fields, { needsPort: false });
  if ("problem" in read) throw invalid(read.problem);
  return typeof check === "function" ? { ...read.value, check: functionCheckOptions } : read.value;
}

function invalid(problem: string): SerfError {
  return new SerfError("INVALID_OPTION", `invalid service: ${problem}`);
}
