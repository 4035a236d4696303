import { expectRecord } from "../../api/arguments.ts";
import { isRecord } from "../../api/wrong-types.ts";
import { listTag, serviceTag } from "../../base/cluster/services.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { withoutUndefined } from "../../base/without-undefined.ts";
import type { Tags } from "../../serf/members/member.ts";
import { instanceKey } from "../../services/instances.ts";
import { type Declaration, readFields } from "../../services/own/declaration.ts";
import { functionCheckOptions, probeFunction } from "../../services/own/function-check.ts";
import type { WatchDeps } from "../../services/own/instance-watch.ts";
import { OwnInstances } from "../../services/own/own-instances.ts";
import { noSources } from "../../services/own/sources.ts";
import { awaitRouting } from "./await-routing.ts";
import type { ServiceDeps } from "./deps.ts";
import type { ProvidedInstance, ProvideOptions } from "./types.ts";

/** The least time of a drain. Readers that cannot confirm it have this time to follow. */
const drainMs = 3_000;

/** The instances of an embedded node. From the first one on, all changes of its tags pass through here. */
export class Provider {
  /** The tags that the program has set. */
  tags: Tags;
  private readonly deps: ServiceDeps;
  private readonly instances: OwnInstances;
  /** The checks that are functions of the program, by instance. */
  private readonly functions = new Map<string, () => unknown>();
  private readonly stopped = new AbortController();
  /** A program may pass back the tags that its node announces. These must not become its own, and outlast a drain. */
  private ownedTags: ReadonlySet<string> = new Set([listTag]);

  constructor(deps: ServiceDeps) {
    const { serf, host, catalog } = deps;
    this.deps = deps;
    this.tags = serf.tags.own;
    this.instances = new OwnInstances(
      { tags: without(this.tags, this.ownedTags), sources: noSources },
      {
        clock: host.clock,
        timers: host.timers,
        logger: host.logger,
        protocolVersion: serf.protocolVersion,
        probe: (one, signal) => new Promise((resolve) => deps.context(() => resolve(this.probe(one, signal)))),
      },
    );
    this.instances.firstTags(serf.localMember.address);
    this.instances.start(serf, catalog);
  }

  /** Changes nothing if it throws. */
  add(options: ProvideOptions): ProvidedInstance {
    const one = readOptions(options);
    const key = instanceKey(one);
    if (this.provided.some((other) => instanceKey(other) === key))
      throw invalid(`this node already provides ${key}. Drain it first, or choose another id`);
    if (this.deps.network === undefined && isRecord(options.check))
      throw new SerfError("NOT_SUPPORTED", "with the option host, a check must be a function");
    const ownedTags = new Set(this.ownedTags).add(serviceTag(one.service, one.port, "up")[0]);
    const sources = { ...noSources, provided: [...this.provided, one] };
    // The first check begins during the change.
    if (typeof options.check === "function") this.functions.set(key, options.check);
    else this.functions.delete(key);
    this.instances.change({ tags: without(this.tags, ownedTags), sources });
    this.ownedTags = ownedTags;
    this.instances.announceChanges();
    return { drain: () => this.drain([one]) };
  }

  /** Never rejects, because the program must go on to finish its requests. */
  async drain(drained = this.provided): Promise<void> {
    const { serf, host, keepingAlive } = this.deps;
    const { drains } = this.instances;
    const provided = this.provided.filter((one) => !drained.includes(one));
    const removed = this.provided.filter((one) => drained.includes(one));
    for (const one of removed) this.functions.delete(instanceKey(one));
    this.instances.change({ sources: { ...noSources, provided } });
    if (serf.state === "left" || serf.state === "shutdown") return;
    const owner = Symbol("drain");
    drains.begin(owner, { kind: "removed" }, drainMs).catch((error: unknown) => {
      host.logger.log("WARN", `serf: some members may not know of the drain yet: ${messageOf(error)}`);
    });
    await keepingAlive(Promise.all([drains.untilEnded(owner), awaitRouting(this.deps, removed, this.stopped.signal)]));
  }

  setTags(tags: Tags): Promise<void> {
    this.instances.change({ tags: without(tags, this.ownedTags) });
    this.tags = tags;
    return this.instances.announce();
  }

  /** Called after the shutdown of the node, when timers may no longer fire. */
  stop(): void {
    this.instances.stop();
    this.stopped.abort();
  }

  private get provided(): readonly Declaration[] {
    return this.instances.state.sources.provided;
  }

  private async probe(one: Declaration, signal: AbortSignal): ReturnType<WatchDeps["probe"]> {
    const { serf, host, network } = this.deps;
    const check = this.functions.get(instanceKey(one));
    if (check !== undefined) return probeFunction(check, host.timers);
    if (network === "test") return { level: "passed", text: "not run in a test" };
    const { probeInstance } = await import("../../services/own/probe.ts");
    return probeInstance(one, signal, () => serf.localMember.address);
  }
}

function without(tags: Tags, keys: ReadonlySet<string>): Tags {
  return Object.fromEntries(Object.entries(tags).filter(([key]) => !keys.has(key)));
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
