/** Runs a plugin in its thread or on a test bench. Creates the context and delivers updates and calls to the plugin. */

import { emptyBytes, utf8Encode } from "../../base/bytes.ts";
import { describeWithCauses, messageOf, SerfError } from "../../base/errors.ts";
import type { OptionDeclarations, ResolvedOptions } from "../../base/options/options.ts";
import { PluginPools } from "../balancer/served/plugin-pools.ts";
import type {
  Plugin,
  PluginApi,
  PluginContext,
  PluginEnding,
  PluginLogger,
  PluginMember,
  PluginQuery,
  RemoteApi,
  RunningPlugin,
  StartCause,
} from "../plugin.ts";
import { ChildProcesses } from "./child-processes.ts";
import { cut, type PluginLink, type PluginLogLevel, type PluginUpdate, textLengthMax } from "./link.ts";
import { PluginListeners } from "./listeners.ts";
import { MemberMirror } from "./member-mirror.ts";
import { Scheduler, type TimerSource } from "./scheduler.ts";

export interface RuntimeOptions<D extends OptionDeclarations = OptionDeclarations> {
  readonly plugin: Plugin<D>;
  readonly instance: string;
  readonly options: ResolvedOptions<D>;
  /** @internal */
  readonly cause?: StartCause | undefined;
  readonly selfName: string;
  readonly members: readonly PluginMember[];
  readonly link: PluginLink;
  readonly timers: TimerSource;
}

export class PluginRuntime {
  readonly scheduler: Scheduler;
  readonly processes: ChildProcesses;
  /** @internal */
  readonly pools: PluginPools;
  private readonly context: PluginContext<ResolvedOptions<OptionDeclarations>>;
  /** The status and the problem that the plugin has set, and those of its load balancer. */
  private readonly shown: Record<"status" | "problem", { own?: string | undefined; balancer?: string | undefined }> = {
    status: {},
    problem: {},
  };
  private readonly plugin: Plugin;
  private readonly options: RuntimeOptions;
  private readonly link: PluginLink;
  private readonly mirror: MemberMirror;
  private readonly listeners: PluginListeners;
  private readonly stopping = new AbortController();
  private running: RunningPlugin | undefined;
  /** Updates that arrived before `start` returned. */
  private earlyUpdates: PluginUpdate[] | undefined = [];
  private hasFailed = false;

  constructor(options: RuntimeOptions) {
    this.plugin = options.plugin;
    this.options = options;
    this.link = options.link;
    this.mirror = new MemberMirror(options.selfName, options.members);
    this.listeners = new PluginListeners((names) => this.link.notify({ kind: "answering", names }));
    this.scheduler = new Scheduler(options.timers, (error) => this.fail(error));
    this.processes = new ChildProcesses(
      options.link,
      (line) => this.log("INFO", line),
      (error) => this.fail(error),
    );
    this.context = this.createContext();
    this.pools = new PluginPools({
      plugin: options.plugin,
      context: this.context,
      scheduler: this.scheduler,
      show: (status, problem) => {
        this.show("status", { balancer: status });
        this.show("problem", { balancer: problem });
      },
    });
  }

  /** Starts the plugin. Rejects with its error. */
  async start(): Promise<void> {
    const running: unknown = await this.plugin.start(this.context);
    if (typeof running !== "object" || running === null)
      throw new SerfError("PLUGIN_INVALID", "start() must return an object, {} at least");
    this.running = running as RunningPlugin;
    await this.pools.start(this.running);
    const early = this.earlyUpdates ?? [];
    this.earlyUpdates = undefined;
    for (const update of early) this.deliver(update, true);
  }

  /** Aborts the plugin's signal, cancels its timers, and then calls its `stop`. Rejects if `stop` fails. */
  async stop(ending: PluginEnding): Promise<void> {
    this.stopping.abort();
    this.scheduler.stop();
    await this.pools.stop(ending);
    await this.running?.stop?.(ending);
  }

  deliver(update: PluginUpdate, isRepeated = false): void {
    if (this.stopping.signal.aborted) return;
    if (this.earlyUpdates !== undefined) {
      // Update the list at once. The listeners are called after `start`.
      this.mirror.apply(update.changed, update.removed);
      this.earlyUpdates.push(update);
      return;
    }
    if (this.mirror.apply(update.changed, update.removed, isRepeated))
      for (const call of this.mirror.changeListeners) this.callListener(call);
    for (const occurrence of update.events)
      for (const call of this.listeners.callsFor(occurrence)) this.callListener(call);
  }

  /** Answers a query. Resolves to undefined if there is no answer. */
  async answer(query: PluginQuery): Promise<Uint8Array | undefined> {
    try {
      const answer = await this.listeners.answerTo(query);
      return typeof answer === "string" ? utf8Encode(answer) : answer;
    } catch (error) {
      this.log("ERR", `query ${query.name} is not answered: ${describeWithCauses(error)}`);
      return undefined;
    }
  }

  /** Calls an `api` function for another plugin. Rejects with the function's error, or PLUGIN_INVALID if unknown. */
  async callApi(method: string, args: readonly unknown[]): Promise<unknown> {
    const api = this.running?.api ?? {};
    if (!Object.hasOwn(api, method)) throw new SerfError("PLUGIN_INVALID", `${this.plugin.name} has no ${method}()`);
    return api[method]?.(...args);
  }

  /** Runs an action for an operator. Rejects as `callApi` does. */
  async callAction(action: string, words: readonly string[]): Promise<unknown> {
    const offered: readonly RunningPlugin["actions"][] = [this.pools.served?.actions, this.running?.actions];
    const actions = offered.find((one) => one !== undefined && Object.hasOwn(one, action));
    if (actions === undefined) throw new SerfError("PLUGIN_INVALID", `${this.plugin.name} has no action "${action}"`);
    return actions[action]?.(words);
  }

  /** Reports a failure. Only the first failure is reported, because it usually causes the later ones. */
  fail(error: unknown, reason = messageOf(error)): void {
    if (this.hasFailed) return;
    this.hasFailed = true;
    // The reason also becomes the error of a command such as `serf plugin enable`, so only the log gets the causes.
    const explanation = describeWithCauses(error);
    if (explanation !== messageOf(error)) this.log("ERR", explanation);
    if (error instanceof Error && error.stack !== undefined) this.log("DEBUG", error.stack);
    this.link.notify({ kind: "failed", reason: cut(reason, textLengthMax.reason) });
  }

  private callListener(call: () => unknown): void {
    try {
      const result = call();
      if (result instanceof Promise) result.catch((error: unknown) => this.fail(error));
    } catch (error) {
      this.fail(error);
    }
  }

  private createContext(): PluginContext<ResolvedOptions<OptionDeclarations>> {
    const { link, listeners, plugin } = this;
    const bytes = (payload: Uint8Array | string = emptyBytes) =>
      typeof payload === "string" ? utf8Encode(payload) : payload;
    return Object.freeze({
      instance: this.options.instance,
      options: this.options.options,
      members: this.mirror,
      events: {
        onMembers: listeners.onMembers.bind(listeners),
        onUser: listeners.onUser.bind(listeners),
        send: (name, payload, { coalesce = false } = {}) =>
          link.request("send-event", { name, payload: bytes(payload), coalesce }),
      },
      queries: {
        answer: listeners.answer.bind(listeners),
        ask: (name, payload, options = {}) => link.request("ask-query", { name, payload: bytes(payload), options }),
      },
      tags: { update: (set, remove = []) => link.request("update-tags", { set, remove }) },
      services: { set: (instances) => link.request("set-instances", instances) },
      agent: {
        leave: () => link.request("leave", { exitCode: 0 }),
        leaveWithCode: (exitCode) => link.request("leave", { exitCode }),
        onSignal: listeners.onSignal.bind(listeners),
        rpcAccess: () => link.request("rpc-access", undefined),
      },
      logger: this.createLogger(),
      dataDirectory: () => link.request("data-directory", undefined),
      scheduler: this.scheduler,
      processes: this.processes,
      pools: {
        cause: this.options.cause ?? "addition",
        connect: (address, port, timeoutMs) =>
          link.request("connect", { address, port, timeoutMs }).catch(() => "silent"),
        listensHere: (listen) => link.request("listens-here", listen),
        readInstances: async () =>
          this.deliver({ changed: await link.request("read-instances", undefined), removed: [], events: [] }),
        describeMembers: () => link.request("describe-members", undefined),
        askForRoutes: (question, names) => link.request("routes", { question, names }),
        reportKept: (names, endpoints) => link.notify({ kind: "kept", names, endpoints }),
        announce: (balancer) => link.notify({ kind: "balancer", balancer }),
        reportServing: (serving) => link.notify({ kind: "serving", serving }),
        rivals: () => link.request("rivals", undefined),
        watchService: (name) => this.pools.watchService(name),
        serveBalancer: (balancer) => this.pools.serveBalancer(balancer),
      },
      signal: this.stopping.signal,
      setStatus: (own) => this.show("status", { own }),
      setProblem: (own) => this.show("problem", { own }),
      fail: (error) => this.fail(error),
      use: (name) => {
        if (plugin.buildsOn?.includes(name)) return remoteApi(link, name);
        throw new SerfError("PLUGIN_INVALID", `${plugin.name} does not name ${name} in buildsOn`);
      },
    } satisfies PluginContext<ResolvedOptions<OptionDeclarations>>);
  }

  private show(kind: "status" | "problem", changes: PluginRuntime["shown"]["status"]): void {
    const { balancer, own } = Object.assign(this.shown[kind], changes);
    const text = balancer && own ? `${balancer}; ${own}` : (balancer ?? own);
    if (text === undefined) this.link.notify(kind === "status" ? { kind, text: "" } : { kind, text });
    else this.link.notify({ kind, text: cut(text, textLengthMax[kind]) });
  }

  private createLogger(): PluginLogger {
    return {
      debug: (message) => this.log("DEBUG", message),
      info: (message) => this.log("INFO", message),
      warn: (message) => this.log("WARN", message),
      error: (message) => this.log("ERR", message),
    };
  }

  private log(level: PluginLogLevel, message: string): void {
    this.link.notify({ kind: "log", level, line: cut(String(message), textLengthMax.log) });
  }
}

/** Returns a proxy for the functions of another plugin. Each call passes through the agent to that plugin's thread. */
function remoteApi<A extends PluginApi>(link: PluginLink, plugin: string): RemoteApi<A> {
  const target: Record<string, unknown> = {};
  return new Proxy(target, {
    get(_, method) {
      // Without a `then`, `await` does not mistake the proxy for a promise.
      if (typeof method !== "string" || method === "then") return undefined;
      target[method] ??= (...args: unknown[]) => link.request("use", { plugin, method, args });
      return target[method];
    },
  }) as RemoteApi<A>;
}
