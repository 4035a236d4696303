import { messageOf, SerfError, unreachable } from "../base/errors.ts";
import { lookUpName } from "../host/network/lookup.ts";
import type { ChildProcesses } from "../host/processes/child-processes.ts";
import type { PluginEnding, PluginMember, RpcAccess } from "../plugins/plugin.ts";
import type { PluginNotice, PluginOccurrence, RequestInput, RequestOutput } from "../plugins/runtime/link.ts";
import type { TimerSource } from "../plugins/runtime/scheduler.ts";
import {
  type FromThread,
  type PluginDescription,
  plainError,
  type ThreadRequest,
  type ThreadSetup,
} from "../plugins/thread/messages.ts";
import type { QueryEvent } from "../serf/events/events.ts";
import type { AgentServices } from "./agent-services.ts";
import { OpenQuestions } from "./open-questions.ts";
import { RequestBudget } from "./request-budget.ts";
import { UpdateFeed } from "./update-feed.ts";
import type { SpawnThread, ThreadHandle } from "./worker-thread.ts";

/** The interval of the pings to the thread, and how many may stay unanswered before the session ends. */
const pingIntervalMs = 2_000;
const pingsUnansweredMax = 5;
const loadTimeoutMs = 30_000;
const startTimeoutMs = 60_000;
const stopTimeoutMs = 10_000;
const terminateTimeoutMs = 5_000;
const bufferBytesMax = 512 * 1024 * 1024;

export interface SessionDeps {
  readonly spawn: SpawnThread;
  readonly timers: TimerSource;
  readonly services: AgentServices;
  readonly childProcesses: ChildProcesses;
  /** Returns the current state of a member. */
  findMember(name: string): PluginMember | undefined;
  members(): readonly PluginMember[];
  setInstances(input: RequestInput<"set-instances">): readonly string[];
  dataDirectory(): Promise<string>;
  readonly rpcAccess: () => RpcAccess;
  rivals(): RequestOutput<"rivals">;
  /** Calls another plugin, which this one needs. */
  use(input: RequestInput<"use">): Promise<unknown>;
}

/** A session calls these methods in the order in which things happen. `ended` is the last call. */
export interface SessionListener {
  loaded(description: PluginDescription, options: Readonly<Record<string, unknown>>): void;
  started(): void;
  notice(notice: Exclude<PluginNotice, { kind: "failed" }>): void;
  /** The thread and all its programs have ended. There is a reason only if the session failed. */
  ended(reason: string | undefined): void;
}

/** A plugin for the lifetime of one thread. The session owns the thread and serves its requests. */
export class PluginSession {
  /** What the plugin got when it last asked how to connect to the agent. */
  givenRpcAccess: RpcAccess | undefined;
  /** The names of the queries that the plugin answers. */
  answeredQueryNames: ReadonlySet<string> = new Set();
  readonly ended: Promise<void>;
  private readonly deps: SessionDeps;
  private readonly listener: SessionListener;
  private readonly thread: ThreadHandle;
  private readonly feed: UpdateFeed;
  private readonly budget: RequestBudget;
  private readonly questions: OpenQuestions;
  /** By program id: a promise resolver for each batch of output lines that the thread has not handled yet. */
  private readonly linesTaken = new Map<number, (() => void)[]>();
  private cancelPing: (() => void) | undefined;
  private cancelDeadline: (() => void) | undefined;
  private unansweredPings = 0;
  private isStopping = false;
  private hasEnded = false;
  private reason: string | undefined;
  private readonly endSignal = Promise.withResolvers<void>();

  constructor(setup: ThreadSetup, deps: SessionDeps, listener: SessionListener) {
    this.deps = deps;
    this.listener = listener;
    const { timers, spawn } = deps;
    this.ended = this.endSignal.promise;
    this.budget = new RequestBudget(timers);
    this.feed = new UpdateFeed(
      {
        find: (name) => deps.findMember(name),
        post: (update) => this.thread.post({ kind: "update", update }),
        dropped: (count) => this.warn(`it is behind: ${count} events were dropped`),
      },
      timers,
    );
    this.questions = new OpenQuestions({
      timers,
      post: (message) => this.thread.post(message),
      warn: (line) => this.warn(line),
    });
    this.thread = spawn(setup, {
      received: (message) => this.receiveSafely(message),
      ended: (why) => void this.handleThreadExit(why),
    });
    this.setDeadline(loadTimeoutMs, "it is not loaded");
    this.schedulePing();
  }

  /** Starts the loaded plugin. Call this only when all plugins that it needs are running. */
  start(selfName: string, members: readonly PluginMember[]): void {
    this.setDeadline(startTimeoutMs, "it has not started");
    this.thread.post({ kind: "start", selfName, members });
  }

  /**
   * Stops the plugin, and terminates its thread if that takes longer than 10 seconds. With a reason, the session
   * counts as failed. Resolves when the thread and its programs have ended.
   */
  stop(reason?: string, ending: PluginEnding = "stopped"): Promise<void> {
    this.reason ??= reason;
    if (!this.isStopping) {
      this.isStopping = true;
      this.feed.stop();
      this.cancelDeadline?.();
      this.cancelDeadline = this.deps.timers.after(stopTimeoutMs, () => {
        this.warn("it does not stop, and is ended");
        this.terminate();
      });
      this.thread.post({ kind: "stop", ending });
    }
    return this.ended;
  }

  /** Kills the plugin's programs at once, because the agent's process is about to exit. */
  killChildProcesses(): void {
    this.deps.childProcesses.killAll();
  }

  memberChanged(name: string): void {
    this.feed.memberChanged(name);
  }

  forwardOccurrence(occurrence: PluginOccurrence): void {
    this.feed.addOccurrence(occurrence);
  }

  forwardQuery(query: QueryEvent): void {
    if (!this.isStopping && this.answeredQueryNames.has(query.name)) this.questions.forwardQuery(query);
  }

  /**
   * Calls a method of the plugin. Rejects with the plugin's error, TIMEOUT, PLUGIN_BUSY, or PLUGIN_FAILED if the
   * session ends first.
   */
  call(target: "api" | "action", name: string, args: readonly unknown[]): Promise<unknown> {
    if (this.isStopping) return Promise.reject(new SerfError("PLUGIN_FAILED", "it is stopping"));
    return this.questions.call(target, name, args);
  }

  /**
   * Handles a message of the thread. A library in the plugin can post anything to the same port. An invalid message
   * ends the session as failed, but does not affect the agent.
   */
  private receiveSafely(message: FromThread): void {
    try {
      this.receive(message);
    } catch (error) {
      this.terminateAsFailed(`its thread sent an invalid message: ${messageOf(error)}`);
    }
  }

  private receive(message: FromThread): void {
    switch (message.kind) {
      case "loaded":
        this.cancelDeadline?.();
        this.listener.loaded(message.description, message.options);
        return;
      case "started":
        if (this.isStopping) return;
        this.cancelDeadline?.();
        this.listener.started();
        return;
      case "stopped":
        this.isStopping = true;
        this.terminate();
        return;
      case "notice":
        this.receiveNotice(message.notice);
        return;
      case "request":
        this.receiveRequest(message);
        return;
      case "update-handled":
        this.feed.acknowledgeUpdate();
        return;
      case "lines-taken":
        this.linesTaken.get(message.process)?.shift()?.();
        return;
      case "query-answer":
        this.questions.receiveAnswer(message);
        return;
      case "result":
      case "no-result":
        this.questions.receiveResult(message);
        return;
      case "pong":
        this.receivePong(message.bufferBytes);
        return;
      default:
        unreachable(message);
    }
  }

  private receiveNotice(notice: PluginNotice): void {
    if (notice.kind === "failed") void this.stop(notice.reason);
    else if (notice.kind === "answering") this.answeredQueryNames = new Set(notice.names);
    else this.listener.notice(notice);
  }

  private receivePong(bufferBytes: number): void {
    this.unansweredPings = 0;
    if (bufferBytes > bufferBytesMax)
      this.terminateAsFailed(`its buffers use more than ${bufferBytesMax / 2 ** 20} MiB of memory`);
  }

  private receiveRequest(request: ThreadRequest): void {
    const { id } = request;
    const serve = async (): Promise<void> => {
      try {
        this.thread.post({ kind: "granted", id, output: await this.serve(request) });
      } catch (error) {
        this.thread.post({ kind: "refused", id, error: plainError(error) });
      }
    };
    try {
      this.budget.admit(() => void serve());
    } catch (error) {
      this.thread.post({ kind: "refused", id, error: plainError(error) });
    }
  }

  private async serve(request: ThreadRequest): Promise<unknown> {
    const { services, childProcesses } = this.deps;
    switch (request.name) {
      case "rpc-access":
        this.givenRpcAccess = this.deps.rpcAccess();
        return this.givenRpcAccess;
      case "data-directory":
        return this.deps.dataDirectory();
      case "run":
        return childProcesses.run(request.input.command, request.input.options);
      case "start-process":
        return this.startChildProcess(request.input);
      case "signal-process":
        return childProcesses.signal(request.input.id, request.input.signal);
      case "set-instances":
        return this.deps.setInstances(request.input);
      case "read-instances":
        await services.followInstances();
        return this.deps.members().filter(({ inPools }) => inPools !== undefined);
      case "look-up":
        return lookUpName(request.input.name, request.input.hints);
      case "rivals":
        return this.deps.rivals();
      case "use":
        return this.deps.use(request.input);
      default:
        return services.serve(request);
    }
  }

  private startChildProcess({
    id,
    command,
    options,
  }: RequestInput<"start-process">): Promise<{ readonly pid: number }> {
    const taken: (() => void)[] = [];
    this.linesTaken.set(id, taken);
    return this.deps.childProcesses.start(id, command, options, {
      lines: (lines) => {
        // If the thread has ended, discard the lines, so that the program can exit.
        if (this.hasEnded) return Promise.resolve();
        this.thread.post({ kind: "lines", process: id, lines });
        return new Promise((resolve) => taken.push(resolve));
      },
      ended: (ending) => {
        this.linesTaken.delete(id);
        this.thread.post({ kind: "process-ended", process: id, ending });
      },
    });
  }

  /** Pings the thread. Counts unanswered pings instead of time, so that a suspended machine causes no failure. */
  private schedulePing(): void {
    this.cancelPing = this.deps.timers.after(pingIntervalMs, () => {
      if (this.unansweredPings >= pingsUnansweredMax) {
        this.terminateAsFailed(`it blocks its thread: no answer for ${(pingIntervalMs * pingsUnansweredMax) / 1000} s`);
        return;
      }
      this.unansweredPings += 1;
      this.thread.post({ kind: "ping" });
      this.schedulePing();
    });
  }

  private setDeadline(timeoutMs: number, problem: string): void {
    this.cancelDeadline?.();
    this.cancelDeadline = this.deps.timers.after(timeoutMs, () => {
      void this.stop(`${problem} within ${timeoutMs / 1000} s`);
    });
  }

  /** Terminates the thread and counts the session as failed. */
  private terminateAsFailed(reason: string): void {
    this.reason ??= reason;
    this.isStopping = true;
    this.terminate();
  }

  /**
   * Terminates the thread. Node cannot interrupt some V8 loops, for instance one that fills arrays beyond the
   * heap limit. Nothing else reports a thread that does not end, so a timer logs it.
   */
  private terminate(): void {
    this.cancelDeadline?.();
    this.cancelDeadline = this.deps.timers.after(terminateTimeoutMs, () => {
      const line = `${this.reason ?? "it was stopped"}, but Node cannot end its thread. Restart the agent`;
      this.listener.notice({ kind: "log", level: "ERR", line });
    });
    this.thread.terminate();
  }

  private async handleThreadExit(why: string): Promise<void> {
    const reason = this.reason ?? (this.isStopping ? undefined : why);
    this.isStopping = true;
    this.feed.stop();
    this.budget.stop();
    this.cancelDeadline?.();
    this.cancelPing?.();
    this.questions.stop(reason ?? "it was stopped");
    this.deps.services.stop();
    this.hasEnded = true;
    for (const taken of this.linesTaken.values()) for (const proceed of taken.splice(0)) proceed();
    await this.deps.childProcesses.endAll();
    this.endSignal.resolve();
    this.listener.ended(reason);
  }

  private warn(line: string): void {
    this.listener.notice({ kind: "log", level: "WARN", line });
  }
}
