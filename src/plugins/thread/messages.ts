/** The messages between a plugin's thread and its agent. An answer carries the id of its request. */

import { isErrorCode, messageOf, SerfError } from "../../base/errors.ts";
import type { KeyedOptions, OptionView } from "../../base/options/keyed-options.ts";
import type { PluginAction, PluginEnding, PluginMember, PluginQuery, StartCause } from "../plugin.ts";
import type { PluginNotice, PluginUpdate, RequestInput, RequestName } from "../runtime/link.ts";

/** The location of a plugin's code. */
export type PluginSource =
  | { readonly kind: "built-in"; readonly name: string }
  /** A module to import. */
  | { readonly kind: "file"; readonly path: string };

/** The data that a thread starts with. */
export interface ThreadSetup {
  readonly source: PluginSource;
  readonly instance: string;
  /** Options by key, as in the plugin instance's file. */
  readonly options: KeyedOptions;
  /** The `key=value` arguments of a command, to be checked and added to the options. */
  readonly texts?: readonly (readonly [key: string, text: string])[];
  /** Only describes the plugin, even if required options are missing. */
  readonly describeOnly?: boolean;
  readonly cause?: StartCause;
}

/** The description of a plugin for other threads and for clients. */
export interface PluginDescription {
  readonly name: string;
  readonly description: string;
  readonly balancer?: true;
  readonly buildsOn: readonly string[];
  readonly actions: Readonly<Record<string, PluginAction>>;
  /** The plugin's options with their configured values. Secrets are masked. */
  readonly options: readonly OptionView[];
  /** A sentence for each flaw in the options, such as an option without an effect. */
  readonly notes?: readonly string[];
}

export interface PlainError {
  readonly code: string | undefined;
  readonly message: string;
}

export interface ProcessEnding {
  readonly exitCode: number | null;
  readonly signal: string | null;
}

export type ToThread =
  /** Starts the plugin. The plugins that it builds on are running by now. */
  | { readonly kind: "start"; readonly selfName: string; readonly members: readonly PluginMember[] }
  | { readonly kind: "update"; readonly update: PluginUpdate }
  | { readonly kind: "query"; readonly id: number; readonly query: PluginQuery }
  | {
      readonly kind: "call";
      readonly id: number;
      readonly target: "api" | "action";
      readonly name: string;
      readonly args: readonly unknown[];
    }
  | { readonly kind: "granted"; readonly id: number; readonly output: unknown }
  | { readonly kind: "refused"; readonly id: number; readonly error: PlainError }
  | { readonly kind: "lines"; readonly process: number; readonly lines: readonly string[] }
  | { readonly kind: "process-ended"; readonly process: number; readonly ending: ProcessEnding }
  | { readonly kind: "ping" }
  | { readonly kind: "stop"; readonly ending: PluginEnding };

export type FromThread =
  /** The plugin and its options are valid. `options` are those of the setup, including `texts`. */
  | { readonly kind: "loaded"; readonly description: PluginDescription; readonly options: KeyedOptions }
  | { readonly kind: "started" }
  /** The plugin has stopped, as requested. */
  | { readonly kind: "stopped" }
  | { readonly kind: "notice"; readonly notice: PluginNotice }
  | ThreadRequest
  /** The last update was handled, so the agent can send the next one. */
  | { readonly kind: "update-handled" }
  | { readonly kind: "lines-taken"; readonly process: number }
  | { readonly kind: "query-answer"; readonly id: number; readonly answer: Uint8Array | undefined }
  | { readonly kind: "result"; readonly id: number; readonly value: unknown }
  | { readonly kind: "no-result"; readonly id: number; readonly error: PlainError }
  /** `bufferBytes` is the memory outside the heap. The heap limit does not include it. */
  | { readonly kind: "pong"; readonly bufferBytes: number };

export type ThreadRequest = {
  [N in RequestName]: {
    readonly kind: "request";
    readonly id: number;
    readonly name: N;
    readonly input: RequestInput<N>;
  };
}[RequestName];

export function plainError(thrown: unknown): PlainError {
  return { code: thrown instanceof SerfError ? thrown.code : undefined, message: messageOf(thrown) };
}

export function errorOf({ code, message }: PlainError): Error {
  return isErrorCode(code) ? new SerfError(code, message) : new Error(message);
}
