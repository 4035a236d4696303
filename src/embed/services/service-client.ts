import { isDeepStrictEqual } from "node:util";
import { untilAborted } from "../../api-helpers/abort.ts";
import { expectFunction, expectOnlySignal, expectRecord, expectText } from "../../api-helpers/arguments.ts";
import type { Payload } from "../../api-helpers/payload.ts";
import { formatEndpoint } from "../../base/address.ts";
import { isBytes } from "../../base/bytes.ts";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { listAbridged } from "../../base/text/abridge.ts";
import type { PoolRoute } from "../../services/consumers/routes.ts";
import { hasPort, listServices } from "../../services/instances.ts";
import type { CallOptions } from "../calls/types.ts";
import { type FirstView, findNotJoinedError } from "../first-view.ts";
import { ownersOf } from "../owners.ts";
import type { ServiceDeps } from "./deps.ts";
import { FailedMembers } from "./failed-members.ts";
import { HttpExchange } from "./http-exchange.ts";
import { type Candidate, InstanceChooser, memberOf, toCandidate } from "./instance-chooser.ts";
import { copyRequestInit } from "./request-body.ts";
import type { Service, ServiceCallOptions } from "./types.ts";

/** How a call or request reaches an instance. */
interface Delivery<T> extends ServiceCallOptions {
  /** Whether this instance can be tried next. `refused` are the instances tried so far, which did not get the call. */
  canTry(instance: ListedInstance, refused: readonly ListedInstance[]): boolean;
  send(instance: ListedInstance): Promise<T>;
  /** Whether a result is a failure of the instance. */
  isFailure?(result: T): boolean;
  /** Returns the error's cause if the error proves that the instance has not received the call or request. */
  whyNotSent(error: Error): Error | undefined;
}

const notSentCodes = ["CALL_NOT_SENT", "NOT_SUPPORTED", "UNKNOWN_MEMBER"];
const namedInstancesMax = 5;
/**
 * How long calls wait if the service has no instance. Gossip can report the drain of the last instance before the start
 * of its successor.
 */
const successorMsMax = 3_000;

/** One service, as a node uses it. `Service` documents the methods. */
export class ServiceClient implements Service {
  private readonly name: string;
  private readonly deps: ServiceDeps;
  private readonly firstView: FirstView;
  private readonly chooser: InstanceChooser;
  private readonly watchers = new Set<() => void>();
  /** The cache of `candidates`. Undefined after a member has changed, until the next use. */
  private cachedCandidates: readonly Candidate[] | undefined;
  /** The requests under way, up to the last byte of their responses. */
  private readonly exchanges = new Map<HttpExchange, ListedInstance>();
  private readonly calls = new Set<{ readonly instance: ListedInstance }>();
  private hasFetchedInstances = false;
  /** Set while calls find no instance. `isNew` is true for the first `successorMsMax` of that time. */
  private outage: { isNew: boolean } | undefined;

  constructor(name: string, deps: ServiceDeps, firstView: FirstView) {
    this.name = name;
    this.deps = deps;
    this.firstView = firstView;
    this.chooser = new InstanceChooser(deps.host);
    const failedMembers = new FailedMembers(deps, this.exchanges);
    deps.catalog.onChange((member) => {
      this.invalidateCache();
      failedMembers.watchIfFailed(member);
    });
  }

  async call(name: string, payload?: Uint8Array | string, options: ServiceCallOptions = {}): Promise<Payload> {
    expectRecord("options", options);
    const { key, ...others } = options;
    // The caller may change its buffer before a later attempt.
    const bytes = isBytes(payload) ? Buffer.from(payload) : payload;
    return this.sendToAnyInstance({
      key,
      signal: others.signal,
      canTry: (next, refused) => !refused.some((one) => memberOf(one) === memberOf(next)),
      send: (instance) => {
        const call = { instance };
        this.calls.add(call);
        return this.deps.node.call(memberOf(instance), name, bytes, others).finally(() => this.calls.delete(call));
      },
      whyNotSent: (error) => (error instanceof SerfError && notSentCodes.includes(error.code) ? error : undefined),
    });
  }

  async fetch(path: string, init: Parameters<Service["fetch"]>[1] = {}): Promise<Response> {
    expectText("path", path);
    expectRecord("options", init);
    const { key, redirect = "manual", ...others } = init;
    if (!path.startsWith("/")) throw new SerfError("INVALID_OPTION", 'path must begin with "/"');
    // Redirects are not followed. If the redirect's target refused the connection, the request would seem unsent and go
    // to another instance, although the first instance has already handled it.
    if (redirect === "follow") throw new SerfError("INVALID_OPTION", 'redirect must be "manual" or "error"');
    if (this.deps.network !== "sockets") throw new SerfError("NOT_SUPPORTED", "fetch needs a node with sockets");
    const request = copyRequestInit({ ...others, redirect });
    let exchange: HttpExchange;
    return this.sendToAnyInstance({
      key,
      signal: init.signal ?? undefined,
      canTry: (next, refused) => hasPort(next) && !refused.some((one) => formatEndpoint(one) === formatEndpoint(next)),
      send: (instance) => {
        exchange = new HttpExchange({
          clock: this.deps.host.clock,
          began: (one) => this.exchanges.set(one, instance),
          ended: (one) => this.exchanges.delete(one),
        });
        return exchange.send(`http://${formatEndpoint(instance)}${path}`, request);
      },
      isFailure: ({ status }) => status >= 400,
      whyNotSent: (error) => exchange?.whyNotSent(error),
    });
  }

  instances(): readonly ListedInstance[] {
    return this.shownCandidates.map(({ instance }) => ({ ...instance }));
  }

  ownersOf(key: string, count = 1): readonly ListedInstance[] {
    if (!this.firstView.isComplete) {
      const unknown = `the instances of "${this.name}" are not known yet. Await node.joined first`;
      throw findNotJoinedError(this.deps.serf.joining) ?? new SerfError("NOT_JOINED", unknown);
    }
    return ownersOf(key, this.candidates, count).map(({ instance }) => ({ ...instance }));
  }

  onChange(listener: (instances: readonly ListedInstance[]) => void): () => void {
    expectFunction("listener", listener);
    let last = this.shownCandidates;
    return this.watch(() => {
      if (isDeepStrictEqual(last, this.shownCandidates)) return;
      last = this.shownCandidates;
      this.deps.context(() => listener(this.instances()));
    });
  }

  async ready(options: CallOptions = {}): Promise<void> {
    expectOnlySignal("ready", options);
    const { signal } = options;
    await this.untilFirstView(signal);
    await this.deps.keepingAlive(this.untilAvailable(signal, () => true));
  }

  /**
   * Returns for each endpoint whether this client routes to it, and how many requests are under way. An endpoint that
   * is not routed and has no requests is left out.
   */
  routesTo(endpoints: readonly string[], draining: readonly string[] = []): PoolRoute[] {
    const name = this.name.toLowerCase();
    const asked = new Set(endpoints);
    const isAsked = (instance: ListedInstance) => asked.has(formatEndpoint(instance));
    const routed = new Set(
      this.candidates
        .map(({ instance }) => instance)
        .filter(isAsked)
        .map(formatEndpoint),
    );
    // Count calls to drained instances too, even if their endpoints are not in the question. An endpoint is missing
    // there if the instance has no port, or shares its port with an instance that stays. An instance counts as drained
    // if its member is draining, and it is not among the `candidates`.
    const candidates = new Set(this.candidates.map((candidate) => candidate.name));
    const isDrained = (one: ListedInstance) => draining.includes(one.node) && !candidates.has(toCandidate(one).name);
    const called = Array.from(this.calls, ({ instance }) => instance).filter((one) => isAsked(one) || isDrained(one));
    const open = new Map<string, number>();
    for (const endpoint of [...this.exchanges.values()].filter(isAsked).concat(called).map(formatEndpoint))
      open.set(endpoint, (open.get(endpoint) ?? 0) + 1);
    return [...new Set([...endpoints, ...open.keys()])].flatMap((endpoint) => {
      const state = routed.has(endpoint) ? "routed" : "out";
      const requests = open.get(endpoint) ?? 0;
      return state === "routed" || requests > 0 ? { pool: name, service: name, endpoint, state, requests } : [];
    });
  }

  /** Called when a member changes or the node ends. Clears the cached instances, and calls watchers in a microtask. */
  invalidateCache(): void {
    if (this.cachedCandidates === undefined) return;
    this.cachedCandidates = undefined;
    for (const watcher of this.watchers) void Promise.resolve().then(() => this.watchers.has(watcher) && watcher());
  }

  private get candidates(): readonly Candidate[] {
    this.cachedCandidates ??= listServices(this.members, this.name).flatMap((one) =>
      this.whyNotCallable(one) ? [] : toCandidate(one),
    );
    if (this.cachedCandidates.length > 0) this.outage = undefined;
    return this.cachedCandidates;
  }

  /** The candidates that the program sees. A part of the first view would look like the whole service. */
  private get shownCandidates(): readonly Candidate[] {
    // Fill the cache in either case, because `invalidateCache` calls the watchers only if the cache is filled.
    const { candidates } = this;
    return this.firstView.isComplete ? candidates : [];
  }

  /**
   * Returns why an instance gets no calls, or "" if it gets calls. An agent can list an instance before this node knows
   * the instance's program as a member.
   */
  private whyNotCallable({ program, serving, why }: ListedInstance): string {
    if (!serving) return why;
    const { status = "unknown" } = program === undefined ? { status: "alive" } : (this.deps.serf.member(program) ?? {});
    return status === "alive" ? "" : `its program is ${status}`;
  }

  private get members() {
    return this.deps.node.members().map((member) => this.deps.catalog.inPools(member));
  }

  private watch(watcher: () => void): () => void {
    this.watchers.add(watcher);
    return () => void this.watchers.delete(watcher);
  }

  private async sendToAnyInstance<T>({ key, signal, canTry, send, isFailure, whyNotSent }: Delivery<T>): Promise<T> {
    if (!this.hasFetchedInstances || this.candidates.length === 0 || this.deps.serf.state === "shutdown")
      await this.deps.keepingAlive(this.untilAvailable(signal, () => this.shouldWaitForInstance()));
    if (key !== undefined && !this.firstView.isComplete) {
      // Any instance can take a call without a key, but only the whole list shows the owner of a key.
      const cause = findNotJoinedError(this.deps.serf.joining);
      if (cause !== undefined)
        throw new SerfError("NO_INSTANCE", `the key has no known owner in "${this.name}": ${cause.message}`, { cause });
      await this.untilFirstView(signal);
    }
    const refused: ListedInstance[] = [];
    for (let cause: Error | undefined; ;) {
      const left = this.candidates.filter(({ instance }) => canTry(instance, refused));
      const candidate = this.chooser.choose(left, key);
      if (candidate === undefined) throw this.noInstanceError(cause);
      const end = this.chooser.beginCall(candidate);
      try {
        const result = await send(candidate.instance);
        end(isFailure?.(result) ?? false);
        return result;
      } catch (error) {
        end(true);
        // An aborted call is never retried, even if the signal's reason is the "not sent" error of another call.
        cause = signal?.aborted ? undefined : whyNotSent(error as Error);
        if (cause === undefined) throw error;
        refused.push(candidate.instance);
      }
    }
  }

  private untilFirstView(signal: AbortSignal | undefined): Promise<void> {
    return this.deps.keepingAlive(untilAborted(signal, () => this.firstView.completed));
  }

  private async untilAvailable(signal: AbortSignal | undefined, keepsWaiting: () => boolean): Promise<void> {
    const { serf, catalog } = this.deps;
    const wait = (begin: (done: () => void) => void) => untilAborted(signal, () => new Promise<void>(begin));
    // A node that has just started knows neither the members nor their instances.
    if (!this.hasFetchedInstances) await wait((done) => serf.joining.whenTried(() => catalog.whenComplete(done)));
    this.hasFetchedInstances = true;
    while (serf.state !== "shutdown" && this.candidates.length === 0 && keepsWaiting()) {
      const stops: (() => void)[] = [];
      await wait((done) => stops.push(this.watch(done))).finally(() => stops[0]?.());
    }
    if (serf.state === "shutdown") throw new SerfError("NOT_RUNNING", "the node was shut down");
  }

  /**
   * Whether a call should still wait for an instance. The wait of `successorMsMax` begins with the first call that
   * found none. During a long outage, later calls therefore fail immediately, instead of each waiting anew.
   */
  private shouldWaitForInstance(): boolean {
    if (this.outage !== undefined) return this.outage.isNew;
    const outage = { isNew: true };
    this.outage = outage;
    this.deps.host.timers.after(successorMsMax, () => {
      outage.isNew = false;
      this.invalidateCache();
    });
    return true;
  }

  private noInstanceError(cause: Error | undefined): SerfError {
    const { members } = this;
    const unknown = members.filter(({ status, outdated }) => status === "alive" && outdated !== undefined);
    const states = [
      ...listServices(members, this.name).map(
        (one) => `${toCandidate(one).name}: ${this.whyNotCallable(one) || "no port"}`,
      ),
      ...unknown.map(({ name }) => `${name}: its list of instances has not arrived`),
    ];
    const listed = listAbridged(states, namedInstancesMax, ", ", ", and ");
    const none = this.deps.serf.joining.isSeekingCluster
      ? "this node has not joined its cluster"
      : "no member provides it";
    const message = `the service "${this.name}" has no instance left: ${cause ? messageOf(cause) : listed || none}`;
    return new SerfError("NO_INSTANCE", message, cause && { cause });
  }
}
