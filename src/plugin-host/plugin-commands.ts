/** Runs the plugin commands of clients: validates their JSON input and creates the JSON output. */

import * as v from "valibot";
import type { LogBuffer } from "../agent/log/log-buffer.ts";
import type { PluginCaller } from "../agent/rpc/served-agent.ts";
import { type PluginAccess, whyRestricted } from "../agent/rpc/served-agent.ts";
import { SerfError } from "../base/errors.ts";
import type {
  PluginActionInput,
  PluginActionName,
  PluginActionOutput,
  PluginChange,
  PluginFound,
} from "../rpc/plugin-actions.ts";
import { searchPackages } from "./npm.ts";
import { actionRules, findRefusal, hidePossibleSecrets, hideProblem } from "./plugin-access.ts";
import type { PluginAdmin } from "./plugin-admin.ts";
import type { PluginHost } from "./plugin-host.ts";
import type { PluginInstance } from "./plugin-instance.ts";

const text = v.pipe(v.string(), v.maxLength(4096));
const name = v.object({ name: text });
const texts = v.array(v.tuple([text, v.pipe(v.string(), v.maxLength(256 * 1024))]));

const inputs: { readonly [A in PluginActionName]-?: v.GenericSchema<unknown, PluginActionInput<A>> } = {
  list: v.object({}),
  search: v.object({ word: text, npm: v.boolean() }),
  info: name,
  install: v.object({ what: text, as: text, options: texts }),
  upgrade: v.object({ name: text, source: text }),
  configure: v.object({ name: text, options: texts }),
  enable: name,
  disable: name,
  remove: name,
  call: v.object({ name: text, action: text, words: v.array(text) }),
  logs: name,
};

const notSavedNotice =
  "This agent forgets its plugins when it restarts. To keep them, start it with -plugin-dir or -config-dir";

const balancerStaysNotice =
  "If its load balancer still runs, stop it. It keeps its servers, and deploys do not wait for it";

export class PluginCommands {
  private readonly host: PluginHost;
  private readonly admin: PluginAdmin;
  private readonly access: PluginAccess;
  private readonly handlers: {
    readonly [A in PluginActionName]-?: (
      input: PluginActionInput<A>,
      caller: PluginCaller | undefined,
    ) => Promise<PluginActionOutput<A>>;
  };

  constructor(host: PluginHost, admin: PluginAdmin, access: PluginAccess) {
    this.access = access;
    this.host = host;
    this.admin = admin;
    this.handlers = {
      list: async (_, caller) => {
        const views = this.listInstanceViews();
        const isShown = views.every(({ problem }) => problem === "") || (await this.isTrusted(caller));
        return { plugins: isShown ? views : views.map(hideProblem), notice: this.notice };
      },
      search: ({ word, npm }) => this.search(word, npm),
      info: async (input, caller) => {
        const { description, instance } = await admin.describe(input.name);
        const { name: plugin, notes: _, ...rest } = description;
        if (instance === undefined) return { plugin, ...rest };
        const view = host.view(instance);
        if (await this.isTrusted(caller)) return { plugin, ...rest, instance: view };
        return { plugin, ...rest, options: hidePossibleSecrets(rest.options), instance: hideProblem(view) };
      },
      install: async ({ what, as, options }) => this.describeChange(await admin.install(what, as, options)),
      upgrade: async (input) => {
        const { version } = this.host.view(admin.find(input.name));
        const change = this.describeChange(await admin.upgrade(input.name, input.source));
        const isSame = version !== undefined && change.instance?.version === version;
        return isSame ? { ...change, notice: change.notice || "The version has not changed" } : change;
      },
      configure: async (input) => this.describeChange(await admin.configure(input.name, input.options)),
      enable: async (input) => this.describeChange(await admin.enable(input.name)),
      disable: async (input) => this.describeChange(await admin.disable(input.name)),
      remove: async (input) => {
        const { balancer, config } = admin.find(input.name);
        await admin.remove(input.name);
        const change = this.describeChange(undefined);
        return balancer && config.origin.kind !== "built-in" ? { ...change, notice: balancerStaysNotice } : change;
      },
      call: async (input, caller) => ({ result: await this.call(input, caller) }),
      logs: async (input) => ({ lines: admin.find(input.name).logs.lines() }),
    };
  }

  /**
   * Runs one action. Rejects with a SerfError: INVALID_OPTION if the action is unknown or its input invalid, and
   * PLUGIN_REFUSED if the caller may not use the action.
   */
  async perform(action: string, input: unknown, caller?: PluginCaller): Promise<unknown> {
    if (!Object.hasOwn(inputs, action)) throw new SerfError("INVALID_OPTION", `Unknown plugin action "${action}"`);
    const known = action as PluginActionName;
    const read = v.safeParse(inputs[known] as v.GenericSchema<unknown, never>, input);
    if (!read.success) throw new SerfError("INVALID_OPTION", `plugin ${action}: ${read.issues[0].message}`);
    const call = known === "call" ? (read.output as PluginActionInput<"call">) : undefined;
    const what = call === undefined ? known : `${call.name} ${call.action}`;
    const refusal =
      call && this.isOpen(call)
        ? undefined
        : await findRefusal(`plugin ${what}`, actionRules[known], this.access, caller);
    if (refusal === undefined) return this.handlers[known](read.output, caller);
    caller?.refused(refusal);
    throw new SerfError("PLUGIN_REFUSED", refusal);
  }

  /** Returns the log of a plugin instance. The caller can also subscribe to its new lines. Throws PLUGIN_UNKNOWN. */
  logs(instance: string): LogBuffer {
    return this.admin.find(instance).logs;
  }

  /** Returns one line per plugin instance, for `serf info`. */
  summary(audience?: "public"): Readonly<Record<string, string>> {
    const views = this.listInstanceViews();
    return Object.fromEntries(
      (audience === "public" ? views.map(hideProblem) : views).map(({ instance, state, status, problem }) => [
        instance,
        [state, status, problem].filter((part) => part !== "").join(": "),
      ]),
    );
  }

  private async isTrusted(caller: PluginCaller | undefined): Promise<boolean> {
    return (await whyRestricted(this.access, caller)) === undefined;
  }

  private listInstanceViews() {
    const sorted = [...this.host.instances.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    return sorted.map((instance) => this.host.view(instance));
  }

  private get notice(): string {
    return this.host.options.files === undefined ? notSavedNotice : "";
  }

  private describeChange(instance: PluginInstance | undefined): PluginChange {
    // Add notes only for an enabled plugin. A disabled one has not been loaded with its new options, so its
    // description can be about earlier ones.
    const notes = (instance?.config.enabled && instance.description?.notes) || [];
    const notice = [...notes, this.notice].filter((sentence) => sentence !== "").join(". ");
    return { instance: instance && this.host.view(instance), notice };
  }

  private async search(word: string, npm: boolean): Promise<{ readonly plugins: readonly PluginFound[] }> {
    const wanted = word.toLowerCase();
    const builtIn = Object.entries(this.host.options.builtIn).map(([plugin, { description }]) => ({
      name: plugin,
      description,
      origin: "box",
    }));
    const found = builtIn.filter((plugin) => `${plugin.name} ${plugin.description}`.toLowerCase().includes(wanted));
    return { plugins: npm ? [...found, ...(await searchPackages(word))] : found };
  }

  /** Returns whether the plugin lets every client call this action. Throws PLUGIN_UNKNOWN. */
  private isOpen({ name: wanted, action }: PluginActionInput<"call">): boolean {
    return this.admin.find(wanted).description?.actions[action]?.open === true;
  }

  private async call(
    { name: wanted, action, words }: PluginActionInput<"call">,
    caller: PluginCaller | undefined,
  ): Promise<unknown> {
    const instance = this.admin.find(wanted);
    if (instance.isOnStandby) await instance.wake();
    if (instance.session !== undefined && instance.state === "running")
      return instance.session.call("action", action, words);
    const problem = (await this.isTrusted(caller)) ? instance.problem : "";
    throw new SerfError("NOT_RUNNING", `${wanted} is not running: ${instance.state} ${problem}`.trim());
  }
}
