/**
 * A test bench for plugins. It simulates a cluster in the test's process, without an agent or a thread, and by default
 * in virtual time.
 */

import { utf8Decode, utf8Encode } from "../../base/bytes.ts";
import { SerfError } from "../../base/errors.ts";
import type { OptionDeclarations } from "../../base/options/options.ts";
import { AgentRestarts } from "../../services/view/agent-restarts.ts";
import type {
  BalancerServer,
  Plugin,
  PluginEnding,
  PluginMember,
  PluginMemberEvent,
  PluginQueryOptions,
  PluginServiceOptions,
  PluginSignal,
} from "../plugin.ts";
import { BenchAgent } from "./bench-agent.ts";
import { type BenchMember, completeMember, type PluginBenchOptions, resolvePluginOptions } from "./bench-options.ts";
import { BenchTimers } from "./bench-timers.ts";
import { checkDeclaration } from "./declaration.ts";
import { PluginRuntime } from "./runtime.ts";
import { realTimers } from "./scheduler.ts";

export type { BenchMember, PluginBenchOptions };

/** The longest time that `advance` waits for work that a timer started. */
const workMsMax = 5_000;

/**
 * Checks the declaration and the options as an agent does, and creates a bench. Call `start` to start the plugin.
 * Throws PLUGIN_INVALID.
 */
export function createPluginBench<const D extends OptionDeclarations>(
  plugin: Plugin<D>,
  options: PluginBenchOptions<D> = {},
): PluginBench {
  return new PluginBench(checkDeclaration(plugin), options as PluginBenchOptions<OptionDeclarations>);
}

/** A plugin on a bench, with a record of its actions. */
export class PluginBench {
  /** Log lines such as "INFO hello". */
  readonly log: string[] = [];
  readonly sentEvents: { readonly name: string; readonly payload: string; readonly coalesce: boolean }[] = [];
  readonly askedQueries: { readonly name: string; readonly payload: string; readonly options: PluginQueryOptions }[] =
    [];
  /** The commands that the plugin ran or started. */
  readonly commands: (readonly string[])[] = [];
  status = "";
  problem: string | undefined;
  /** The reason of the plugin's failure, or undefined. */
  failure: string | undefined;
  /** Whether the plugin asked the agent to leave. */
  hasLeft = false;
  /** The instances of services that the plugin has declared, and that an agent would accept. */
  services: readonly PluginServiceOptions[] = [];

  private readonly members = new Map<string, PluginMember>();
  private readonly selfName: string;
  private readonly virtual: BenchTimers | undefined;
  private readonly agent: BenchAgent;
  private readonly runtime: PluginRuntime;
  private readonly restarts: AgentRestarts<PluginMember>;
  private lamportTime = 0;

  constructor(plugin: Plugin, options: PluginBenchOptions<OptionDeclarations>) {
    this.selfName = options.self ?? "self";
    for (const member of [{ name: this.selfName }, ...(options.members ?? [])])
      this.members.set(member.name, completeMember(member));
    this.virtual = options.time === "real" ? undefined : new BenchTimers();
    this.agent = new BenchAgent(this, options, {
      selfName: this.selfName,
      self: () => this.members.get(this.selfName),
      processes: () => this.runtime.processes,
    });
    this.runtime = new PluginRuntime({
      plugin,
      instance: options.instance ?? plugin.name,
      options: resolvePluginOptions(plugin, options),
      selfName: this.selfName,
      members: [...this.members.values()],
      link: this.agent,
      timers: this.virtual ?? realTimers,
    });
    this.restarts = new AgentRestarts(this.runtime.scheduler, (name) =>
      this.runtime.deliver({ changed: [this.members.get(name)!], removed: [], events: [] }),
    );
    for (const member of this.members.values()) this.restarts.trackMember(member);
  }

  /** Starts the plugin. Rejects with its error. */
  async start(): Promise<this> {
    await this.runtime.start();
    return this;
  }

  /** Stops the plugin, ends its programs and removes its data directory. */
  async stop(ending: PluginEnding = "stopped"): Promise<void> {
    try {
      await this.runtime.stop(ending);
    } finally {
      await this.agent.close();
    }
  }

  /**
   * Adds or changes a member. Omitted fields keep their values. The plugin receives the events that a real agent would
   * send.
   */
  setMember(member: BenchMember): void {
    const before = this.members.get(member.name);
    const after = completeMember({ ...before, ...member });
    this.members.set(member.name, after);
    const event = eventOf(before, after);
    const events = event === undefined ? [] : [{ kind: "members" as const, event, members: [after] }];
    const inPools = this.restarts.trackMember(after);
    this.runtime.deliver({ changed: [inPools === after ? after : { ...after, inPools }], removed: [], events });
  }

  /** Removes a member from the member list. */
  reapMember(name: string): void {
    const member = this.members.get(name);
    if (member === undefined) return;
    this.members.delete(name);
    this.restarts.end(name);
    this.runtime.deliver({
      changed: [],
      removed: [name],
      events: [{ kind: "members", event: "member-reap", members: [member] }],
    });
  }

  /** Delivers a user event. */
  userEvent(name: string, payload: Uint8Array | string = ""): void {
    this.lamportTime += 1;
    const event = { name, payload: toBytes(payload), lamportTime: this.lamportTime };
    this.runtime.deliver({ changed: [], removed: [], events: [{ kind: "user", event }] });
  }

  /** Delivers a signal of the agent's process. */
  signal(signal: PluginSignal): void {
    this.runtime.deliver({ changed: [], removed: [], events: [{ kind: "signal", signal }] });
  }

  /** Sends a query to the plugin. Resolves to the answer as text, or to undefined if there is none. */
  async query(
    name: string,
    payload: Uint8Array | string = "",
    sourceNode = this.selfName,
  ): Promise<string | undefined> {
    if (!this.agent.answering.includes(name)) return undefined;
    const answer = await this.runtime.answer({ name, payload: toBytes(payload), sourceNode });
    return answer === undefined ? undefined : utf8Decode(answer);
  }

  /** Calls a function of the plugin's `api`, as another plugin does. */
  call(method: string, ...args: unknown[]): Promise<unknown> {
    return this.runtime.callApi(method, args);
  }

  /** Runs an action, as `serf plugin NAME ACTION` does. */
  action(name: string, ...words: string[]): Promise<unknown> {
    return this.runtime.callAction(name, words);
  }

  /** Asks the plugin's load balancer for its servers, and checks the answer as an agent does. */
  async servers(): Promise<readonly BalancerServer[] | "stopped"> {
    const { served } = this.runtime.pools;
    if (served === undefined) throw new SerfError("PLUGIN_INVALID", "the plugin has not called serveBalancer");
    return served.readServers();
  }

  /** Advances virtual time. Fires the due timers in order and waits for the work that they start. */
  async advance(ms: number): Promise<void> {
    if (this.virtual === undefined) throw new SerfError("INVALID_OPTION", "only virtual time can be advanced");
    if (!Number.isFinite(ms)) throw new SerfError("INVALID_OPTION", `ms must be a finite number, is ${ms}`);
    const untilMs = this.virtual.nowMs() + ms;
    do await this.settle();
    while (this.virtual.fireNext(untilMs));
    await this.settle();
  }

  /** Waits until the work that timers started is complete. Gives up after 5 seconds, as work may wait for a timer. */
  async settle(): Promise<void> {
    const giveUpAtMs = performance.now() + workMsMax;
    do await new Promise((resolve) => setImmediate(resolve));
    while (this.runtime.scheduler.workingCount > 0 && performance.now() < giveUpAtMs);
  }

  /** The tags of this node. */
  get tags(): Readonly<Record<string, string>> {
    return this.members.get(this.selfName)?.tags ?? {};
  }
}

/** Returns the event that an agent sends for a change. There is none for a member that begins to leave. */
function eventOf(before: PluginMember | undefined, after: PluginMember): PluginMemberEvent | undefined {
  if (before?.status === after.status) return "member-update";
  switch (after.status) {
    case "alive":
      return before?.status === "leaving" ? undefined : "member-join";
    case "left":
      return "member-leave";
    case "failed":
      return "member-failed";
    case "leaving":
      return undefined;
  }
}

function toBytes(payload: Uint8Array | string): Uint8Array {
  return typeof payload === "string" ? utf8Encode(payload) : payload;
}
