/** The actions of the RPC command `plugin`, typed for client and server. Input and output are sent as JSON. */

/**
 * The state of a plugin instance. A "waiting" plugin waits for a plugin that it depends on, or for its load balancer to
 * serve its pools. The agent restarts a "failed" plugin, unless the plugin's file is broken.
 */
export type PluginState = "disabled" | "loading" | "waiting" | "starting" | "running" | "stopping" | "failed";

/** One plugin instance, as in `serf plugin list`. */
export interface PluginInstanceView {
  readonly instance: string;
  readonly plugin: string;
  readonly state: PluginState;
  /** The status that the plugin reports. */
  readonly status: string;
  /** The failed members that the plugin keeps in pools, because their services still answer. Absent if none. */
  readonly kept?: readonly string[];
  /** The problem that a running plugin reports, or the reason why it failed. Empty if there is none. */
  readonly problem: string;
  /** The number of restarts after failures. */
  readonly restarts: number;
  /** If this plugin instance was started only as a dependency: the plugin instances that need it. */
  readonly startedFor: readonly string[];
  /** The folder or package of the plugin. Empty for a built-in plugin. */
  readonly from: string;
  /** The version of the plugin's package. Absent for a built-in plugin, and if no package.json gives one. */
  readonly version?: string;
  /** @internal How drains ask the plugin. Absent if it sends no requests to instances. */
  readonly consumer?: "balancer" | "dns" | "template";
}

/** One option, as in `serf plugin info`. */
export interface PluginOptionView {
  readonly key: string;
  readonly type: string;
  readonly doc: string;
  readonly default: unknown;
  readonly value?: unknown;
  readonly fields?: readonly PluginOptionView[];
}

/** A plugin, installed or not. */
export interface PluginInfo {
  readonly plugin: string;
  readonly description: string;
  /** Present if the plugin declares that it controls a load balancer. */
  readonly balancer?: true;
  readonly buildsOn: readonly string[];
  readonly actions: Readonly<Record<string, { readonly usage: string; readonly doc: string }>>;
  readonly options: readonly PluginOptionView[];
  /** Absent if the plugin is not installed. */
  readonly instance?: PluginInstanceView;
}

/** A plugin that can be installed. */
export interface PluginFound {
  readonly name: string;
  readonly description: string;
  /** "box" for a built-in plugin, or "npm". */
  readonly origin: string;
}

type Texts = readonly (readonly [key: string, text: string])[];

/**
 * The result of a change to a plugin instance. `notice` is a warning for the operator, such as that the change is not
 * saved, or "".
 */
export interface PluginChange {
  readonly instance: PluginInstanceView | undefined;
  readonly notice: string;
}

/** The input and output of each action. */
export interface PluginActions {
  readonly list: {
    readonly input: object;
    readonly output: { readonly plugins: readonly PluginInstanceView[]; readonly notice: string };
  };
  readonly search: {
    readonly input: { readonly word: string; readonly npm: boolean };
    readonly output: { readonly plugins: readonly PluginFound[] };
  };
  readonly info: { readonly input: { readonly name: string }; readonly output: PluginInfo };
  readonly install: {
    /** `what` is the name of a built-in plugin, an absolute path or a package. */
    readonly input: { readonly what: string; readonly as: string; readonly options: Texts };
    readonly output: PluginChange;
  };
  readonly upgrade: {
    /** `source` is a package, the absolute path of a tarball, or "" for the latest version in the registry. */
    readonly input: { readonly name: string; readonly source: string };
    readonly output: PluginChange;
  };
  readonly configure: {
    readonly input: { readonly name: string; readonly options: Texts };
    readonly output: PluginChange;
  };
  readonly enable: { readonly input: { readonly name: string }; readonly output: PluginChange };
  readonly disable: { readonly input: { readonly name: string }; readonly output: PluginChange };
  readonly remove: { readonly input: { readonly name: string }; readonly output: PluginChange };
  readonly call: {
    readonly input: { readonly name: string; readonly action: string; readonly words: readonly string[] };
    readonly output: { readonly result: unknown };
  };
  readonly logs: { readonly input: { readonly name: string }; readonly output: { readonly lines: readonly string[] } };
}

/** The name of an action. */
export type PluginActionName = keyof PluginActions;
/** The input of an action. */
export type PluginActionInput<A extends PluginActionName> = PluginActions[A]["input"];
/** The output of an action. */
export type PluginActionOutput<A extends PluginActionName> = PluginActions[A]["output"];
