import { describeWithCauses, SerfError, unreachable } from "../../base/errors.ts";
import {
  applyKeyValueArguments,
  type KeyedOptions,
  readByKeys,
  viewOptions,
} from "../../base/options/keyed-options.ts";
import type { OptionDeclarations, ResolvedOptions } from "../../base/options/options.ts";
import { routeActions } from "../balancer/routes.ts";
import type { Plugin, PluginEnding } from "../plugin.ts";
import { PluginRuntime } from "../runtime/runtime.ts";
import type { TimerSource } from "../runtime/scheduler.ts";
import { findNewFlaws, type OptionFlaw } from "../text/option-flaws.ts";
import { AgentLink } from "./agent-link.ts";
import { describeWithPlace } from "./error-place.ts";
import { loadPlugin } from "./load-plugin.ts";
import { type FromThread, plainError, type ThreadSetup, type ToThread } from "./messages.ts";

/** Handles the agent's messages in the plugin's thread. */
export class PluginThread {
  readonly link: AgentLink;
  private readonly setup: ThreadSetup;
  private readonly post: (message: FromThread) => void;
  private readonly timers: TimerSource;
  private loaded: { readonly plugin: Plugin; readonly options: ResolvedOptions<OptionDeclarations> } | undefined;
  private runtime: PluginRuntime | undefined;

  constructor(setup: ThreadSetup, post: (message: FromThread) => void, timers: TimerSource) {
    this.setup = setup;
    this.post = post;
    this.timers = timers;
    this.link = new AgentLink(post, timers);
  }

  async load(): Promise<void> {
    try {
      const plugin = await loadPlugin(this.setup.source);
      const options = applyKeyValueArguments(plugin.options, this.setup.options, this.setup.texts ?? []);
      if (this.setup.describeOnly !== true) this.loaded = { plugin, options: resolveCheckedOptions(plugin, options) };
      const { name, description, buildsOn = [] } = plugin;
      const balancer = plugin.balancer === true || undefined;
      const actions = { ...plugin.actions, ...(balancer && routeActions) };
      const views = viewOptions(plugin.options, options);
      const flaws = (this.loaded && plugin.findFlaws?.(this.loaded.options)) ?? [];
      if (this.setup.texts !== undefined) refuseNewFlaws(plugin, this.setup.options, flaws);
      const notes = flaws.map(({ sentence }) => sentence);
      // Remove undeclared fields and values that cannot be cloned.
      const shown = JSON.parse(
        JSON.stringify({ name, description, balancer, buildsOn, actions, options: views, notes }),
      );
      this.post({ kind: "loaded", description: shown, options });
    } catch (error) {
      this.fail(error);
    }
  }

  receive(message: ToThread): void {
    switch (message.kind) {
      case "start":
        void this.start(message);
        return;
      case "update":
        this.runtime?.deliver(message.update);
        this.post({ kind: "update-handled" });
        return;
      case "query":
        void this.answer(message);
        return;
      case "call":
        void this.call(message);
        return;
      case "granted":
      case "refused":
        this.link.receive(message);
        return;
      case "lines":
        this.runtime?.processes.receiveLines(message.process, message.lines);
        this.post({ kind: "lines-taken", process: message.process });
        return;
      case "process-ended":
        this.runtime?.processes.receiveEnd(message.process, message.ending);
        return;
      case "ping":
        this.post({ kind: "pong", bufferBytes: bufferBytes() });
        return;
      case "stop":
        void this.stop(message.ending);
        return;
      default:
        unreachable(message);
    }
  }

  log(line: string): void {
    this.link.notify({ kind: "log", level: "INFO", line });
  }

  fail(error: unknown): void {
    if (this.runtime !== undefined) this.runtime.fail(error);
    else this.link.notify({ kind: "failed", reason: plainError(error).message });
  }

  private async start({ selfName, members }: Extract<ToThread, { kind: "start" }>): Promise<void> {
    if (this.loaded === undefined) return;
    const { instance, cause } = this.setup;
    const { link, timers } = this;
    this.runtime = new PluginRuntime({ ...this.loaded, instance, cause, selfName, members, link, timers });
    try {
      await this.runtime.start();
      // Send the status first: it is shown as soon as the start is complete.
      this.link.flush();
      this.post({ kind: "started" });
    } catch (error) {
      if (this.setup.source.kind === "built-in") this.fail(error);
      else this.runtime.fail(error, describeWithPlace(error));
    }
  }

  private async stop(ending: PluginEnding): Promise<void> {
    try {
      await this.runtime?.stop(ending);
    } catch (error) {
      this.link.notify({ kind: "log", level: "WARN", line: `stop: ${describeWithCauses(error)}` });
    }
    this.link.flush();
    this.post({ kind: "stopped" });
  }

  private async answer({ id, query }: Extract<ToThread, { kind: "query" }>): Promise<void> {
    const answer = await this.runtime?.answer(query);
    this.post({ kind: "query-answer", id, answer });
  }

  private async call({ id, target, name, args }: Extract<ToThread, { kind: "call" }>): Promise<void> {
    try {
      const value =
        target === "api"
          ? await this.runtime?.callApi(name, args)
          : await this.runtime?.callAction(name, args as readonly string[]);
      this.post({ kind: "result", id, value });
    } catch (error) {
      this.post({ kind: "no-result", id, error: plainError(error) });
    }
  }
}

function resolveCheckedOptions(
  plugin: Plugin,
  options: Readonly<Record<string, unknown>>,
): ResolvedOptions<OptionDeclarations> {
  const read = readByKeys(plugin.options, options);
  if ("problem" in read) throw new SerfError("PLUGIN_INVALID", read.problem);
  const resolved = read.value as ResolvedOptions<OptionDeclarations>;
  const problem = plugin.checkOptions?.(resolved);
  if (problem !== undefined) throw new SerfError("PLUGIN_INVALID", problem);
  return resolved;
}

function refuseNewFlaws(plugin: Plugin, saved: KeyedOptions, flaws: readonly OptionFlaw[]): void {
  if (flaws.length === 0) return;
  const before = readByKeys(plugin.options, saved);
  const oldFlaws = "value" in before ? plugin.findFlaws!(before.value as ResolvedOptions<OptionDeclarations>) : [];
  const sentences = findNewFlaws(oldFlaws, flaws).map(({ sentence }) => sentence);
  if (sentences.length === 0) return;
  const advice = "Nothing was changed. To remove a saved option, give KEY= without a value, or null inside JSON";
  throw new SerfError("PLUGIN_INVALID", [...sentences, advice].join(". "));
}

/**
 * Returns the memory of buffers, or 0 if it is unknown. Node reads a file for its memory statistics, which fails if no
 * further file can be opened.
 */
function bufferBytes(): number {
  try {
    return process.memoryUsage().arrayBuffers;
  } catch {
    return 0;
  }
}
