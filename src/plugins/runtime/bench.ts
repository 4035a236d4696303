/**
 * A test bench for plugins. It simulates a cluster in the test's process, without an agent or a thread, and by default
 * in virtual time.
 */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8Decode, utf8Encode } from "../../base/bytes.ts";
import { SerfError } from "../../base/errors.ts";
import { readByKeys } from "../../base/keyed-options.ts";
import { type OptionDeclarations, type ResolvedOptions, resolveOptions } from "../../base/options.ts";
import { Restarts } from "../../services/restarts.ts";
import { noSources, withPlugin } from "../../services/sources.ts";
import type {
  Plugin,
  PluginApi,
  PluginEnding,
  PluginMember,
  PluginMemberEvent,
  PluginQueryOptions,
  PluginQueryResult,
  PluginServiceOptions,
  PluginSignal,
  ProcessResult,
  RpcAccess,
  RunOptions,
} from "../plugin.ts";
import { Programs } from "../shared/system.ts";
import { BenchTimers } from "./bench-timers.ts";
import { checkDeclaration } from "./declaration.ts";
import type { PluginLink, PluginNotice, RequestInput, RequestName, RequestOutput } from "./link.ts";
import { PluginRuntime } from "./runtime.ts";
import { realTimers } from "./scheduler.ts";

/** A member in a test. Omitted fields get defaults. */
export type BenchMember = Partial<PluginMember> & { readonly name: string };

/** The setup of a bench. */
export interface PluginBenchOptions<D extends OptionDeclarations> {
  /** The options as `context.options` has them. Omitted ones have their defaults. */
  readonly options?: Partial<ResolvedOptions<D>>;
  /** The options by key, as in a file of the plugin directory. They replace `options`. */
  readonly fileOptions?: Readonly<Record<string, unknown>>;
  /** The name of the instance. Default: the plugin's name. */
  readonly instance?: string;
  /** The other members. Default: none. */
  readonly members?: readonly BenchMember[];
  /** The name of this node, which is always a member. Default: "self". */
  readonly self?: string;
  /** The default is "virtual": time only passes by `advance`. */
  readonly time?: "virtual" | "real";
  /**
   * Replaces a program that the plugin runs to its end. If it returns undefined, the program is really run.
   * `processes.start` always starts the real program.
   */
  readonly run?: (command: readonly string[], options: RunOptions) => Partial<ProcessResult> | undefined;
  /** Returns the result of a query that the plugin sends. Default: no acknowledgements and no responses. */
  readonly ask?: (name: string, payload: Uint8Array, options: PluginQueryOptions) => Partial<PluginQueryResult>;
  /** @internal The answer of a port. Default: only this node's agent accepts, and all other ports refuse. */
  readonly connect?: (address: string, port: number) => "accepted" | "refused" | "silent";
  /** The agent that `agent.rpcAccess` returns. Default: none, and the call rejects. */
  readonly rpcAccess?: RpcAccess;
  /** The functions of the plugins in `buildsOn`, by plugin. */
  readonly uses?: Readonly<Record<string, PluginApi>>;
}

/** The time that `advance` waits for work that a timer started. */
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

  private readonly options: PluginBenchOptions<OptionDeclarations>;
  private readonly members = new Map<string, PluginMember>();
  private readonly selfName: string;
  private readonly virtual: BenchTimers | undefined;
  private readonly programs = new Programs({ graceMs: 1000 });
  private readonly runtime: PluginRuntime;
  private readonly restarts: Restarts<PluginMember>;
  private folder: string | undefined;
  private lamportTime = 0;
  private answering: readonly string[] = [];

  constructor(plugin: Plugin, options: PluginBenchOptions<OptionDeclarations>) {
    this.options = options;
    this.selfName = options.self ?? "self";
    for (const member of [{ name: this.selfName }, ...(options.members ?? [])])
      this.members.set(member.name, completeMember(member));
    this.virtual = options.time === "real" ? undefined : new BenchTimers();
    this.runtime = new PluginRuntime({
      plugin,
      instance: options.instance ?? plugin.name,
      options: benchOptions(plugin, options),
      selfName: this.selfName,
      members: [...this.members.values()],
      link: this.createLink(),
      timers: this.virtual ?? realTimers,
    });
    this.restarts = new Restarts(this.runtime.scheduler, (name) =>
      this.runtime.deliver({ changed: [this.members.get(name)!], removed: [], events: [] }),
    );
    for (const member of this.members.values()) this.restarts.follow(member);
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
      await this.programs.endAll();
      if (this.folder !== undefined) await rm(this.folder, { recursive: true, force: true });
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
    const inPools = this.restarts.follow(after);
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
    if (!this.answering.includes(name)) return undefined;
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

  /** Advances virtual time. Fires the due timers in order and waits for the work that they start. */
  async advance(ms: number): Promise<void> {
    if (this.virtual === undefined) throw new SerfError("INVALID_OPTION", "only virtual time can be advanced");
    const untilMs = this.virtual.nowMs() + ms;
    do await this.settle();
    while (this.virtual.fireNext(untilMs));
    await this.settle();
  }

  /** Waits until the work that timers started is complete or waits for a timer itself. */
  async settle(): Promise<void> {
    const giveUpAtMs = performance.now() + workMsMax;
    do await new Promise((resolve) => setImmediate(resolve));
    while (this.runtime.scheduler.workingCount > 0 && performance.now() < giveUpAtMs);
  }

  /** The tags of this node. */
  get tags(): Readonly<Record<string, string>> {
    return this.members.get(this.selfName)?.tags ?? {};
  }

  private createLink(): PluginLink {
    return {
      notify: (notice) => this.receiveNotice(notice),
      // TypeScript cannot relate the name to its types here, but `serve` handles each name with its own types.
      request: async <N extends RequestName>(name: N, input: RequestInput<N>) =>
        (await this.serve({ name, input } as BenchRequest)) as RequestOutput<N>,
    };
  }

  private receiveNotice(notice: PluginNotice): void {
    switch (notice.kind) {
      case "log":
        this.log.push(`${notice.level} ${notice.line}`);
        return;
      case "status":
        this.status = notice.text;
        return;
      case "problem":
        this.problem = notice.text;
        return;
      case "failed":
        this.failure = notice.reason;
        return;
      case "kept":
      case "serving":
        return;
      case "answering":
        this.answering = notice.names;
        return;
    }
  }

  private async serve(request: BenchRequest): Promise<unknown> {
    switch (request.name) {
      case "send-event":
        this.sentEvents.push({ ...request.input, payload: utf8Decode(request.input.payload) });
        return undefined;
      case "ask-query": {
        const { name, payload, options } = request.input;
        this.askedQueries.push({ name, payload: utf8Decode(payload), options });
        return { acks: [], responses: [], ...this.options.ask?.(name, payload, options) };
      }
      case "update-tags":
        return this.updateTags(request.input);
      case "data-directory":
        this.folder ??= await mkdtemp(join(tmpdir(), "serf-ts-bench-"));
        return this.folder;
      case "leave":
        this.hasLeft = true;
        return undefined;
      case "rpc-access":
        if (this.options.rpcAccess !== undefined) return this.options.rpcAccess;
        throw new SerfError("INVALID_OPTION", "the bench has no agent: set its option rpcAccess");
      case "run":
        return this.run(request.input);
      case "start-process":
        return this.startProgram(request.input);
      case "signal-process":
        return this.programs.signal(request.input.id, request.input.signal);
      case "connect":
        return this.connect(request.input);
      case "set-instances": {
        const { problems } = withPlugin(noSources, "", request.input);
        this.services = request.input.filter((_, index) => problems[index] === "");
        return problems;
      }
      case "read-instances":
      case "rivals":
        return [];
      case "use":
        return this.use(request.input);
    }
  }

  private connect({ address, port }: RequestInput<"connect">): RequestOutput<"connect"> {
    const self = this.members.get(this.selfName);
    const isSelf = address === self?.address && port === self.port;
    return this.options.connect?.(address, port) ?? (isSelf ? "accepted" : "refused");
  }

  private updateTags({ set, remove }: RequestInput<"update-tags">): void {
    const kept = Object.entries(this.tags).filter(([name]) => !remove.includes(name));
    this.setMember({ name: this.selfName, tags: { ...Object.fromEntries(kept), ...set } });
  }

  private async run({ command, options }: RequestInput<"run">): Promise<ProcessResult> {
    this.commands.push(command);
    const result = this.options.run?.(command, options);
    if (result === undefined) return this.programs.run(command, options);
    return { exitCode: 0, signal: null, stdout: "", stderr: "", timedOut: false, ...result };
  }

  private startProgram({ id, command, options }: RequestInput<"start-process">): Promise<{ readonly pid: number }> {
    this.commands.push(command);
    const { processes } = this.runtime;
    return this.programs.start(id, command, options, {
      lines: async (lines) => processes.receiveLines(id, lines),
      ended: (ending) => processes.receiveEnd(id, ending),
    });
  }

  private async use({ plugin, method, args }: RequestInput<"use">): Promise<unknown> {
    const api = this.options.uses?.[plugin] ?? {};
    if (!Object.hasOwn(api, method)) throw new SerfError("PLUGIN_INVALID", `${plugin} has no ${method}()`);
    // Clone the values, as messages between threads do.
    return structuredClone(await api[method]?.(...structuredClone(args)));
  }
}

/** A request whose input type depends on its name. */
type BenchRequest = { [N in RequestName]: { readonly name: N; readonly input: RequestInput<N> } }[RequestName];

function benchOptions(plugin: Plugin, { options = {}, fileOptions }: PluginBenchOptions<OptionDeclarations>) {
  const resolved =
    fileOptions === undefined ? resolveOptions(plugin.options, options) : readFileOptions(plugin, fileOptions);
  const problem = plugin.checkOptions?.(resolved);
  if (problem !== undefined) throw new SerfError("PLUGIN_INVALID", problem);
  return resolved;
}

function readFileOptions(plugin: Plugin, fileOptions: Readonly<Record<string, unknown>>) {
  const read = readByKeys(plugin.options, fileOptions);
  if ("problem" in read) throw new SerfError("PLUGIN_INVALID", read.problem);
  return read.value as ResolvedOptions<OptionDeclarations>;
}

function completeMember(member: BenchMember): PluginMember {
  return { address: "10.0.0.1", port: 7946, status: "alive", tags: {}, ...member };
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
