/** The messages between a running plugin and its agent. They are plain data, because they pass between threads. */

import type { SurveyAnswer } from "../../services/consumers/balancer-states.ts";
import type { AnnouncedBalancer } from "../../services/consumers/balancer-tag.ts";
import type { RouteQuestion } from "../../services/consumers/routes.ts";
import type {
  PluginMember,
  PluginMemberEvent,
  PluginQueryOptions,
  PluginQueryResult,
  PluginServiceOptions,
  PluginSignal,
  PluginUserEvent,
  ProcessResult,
  RpcAccess,
  RunOptions,
  StartOptions,
} from "../plugin.ts";

/** The requests of a plugin to its agent, by name, with their input and output. */
export interface PluginRequests {
  readonly "send-event": {
    readonly input: { readonly name: string; readonly payload: Uint8Array; readonly coalesce: boolean };
    readonly output: undefined;
  };
  readonly "ask-query": {
    readonly input: { readonly name: string; readonly payload: Uint8Array; readonly options: PluginQueryOptions };
    readonly output: PluginQueryResult;
  };
  readonly "update-tags": {
    readonly input: { readonly set: Readonly<Record<string, string>>; readonly remove: readonly string[] };
    readonly output: undefined;
  };
  readonly "set-instances": { readonly input: readonly PluginServiceOptions[]; readonly output: readonly string[] };
  readonly "read-instances": { readonly input: undefined; readonly output: readonly PluginMember[] };
  readonly "describe-members": { readonly input: undefined; readonly output: readonly PluginMember[] };
  readonly routes: {
    readonly input: { readonly question: RouteQuestion; readonly names: readonly string[] };
    readonly output: readonly SurveyAnswer[];
  };
  readonly "data-directory": { readonly input: undefined; readonly output: string };
  readonly leave: { readonly input: { readonly exitCode: number }; readonly output: undefined };
  readonly "rpc-access": { readonly input: undefined; readonly output: RpcAccess };
  readonly run: {
    readonly input: { readonly command: readonly string[]; readonly options: RunOptions };
    readonly output: ProcessResult;
  };
  /** The plugin chooses `id`, to refer to the program later. */
  readonly "start-process": {
    readonly input: { readonly id: number; readonly command: readonly string[]; readonly options: StartOptions };
    readonly output: { readonly pid: number };
  };
  readonly "signal-process": {
    readonly input: { readonly id: number; readonly signal: string };
    readonly output: undefined;
  };
  readonly connect: {
    readonly input: { readonly address: string; readonly port: number; readonly timeoutMs: number };
    readonly output: "accepted" | "refused" | "silent";
  };
  readonly "listens-here": { readonly input: string; readonly output: boolean };
  readonly "look-up": {
    readonly input: { readonly name: string; readonly hints: number };
    readonly output: readonly { readonly address: string; readonly family: number }[];
  };
  readonly rivals: {
    readonly input: undefined;
    readonly output: readonly { readonly name: string; readonly options: object }[];
  };
  readonly use: {
    readonly input: { readonly plugin: string; readonly method: string; readonly args: readonly unknown[] };
    readonly output: unknown;
  };
}

export type RequestName = keyof PluginRequests;
export type RequestInput<N extends RequestName> = PluginRequests[N]["input"];
export type RequestOutput<N extends RequestName> = PluginRequests[N]["output"];

export type PluginLogLevel = "DEBUG" | "INFO" | "WARN" | "ERR";

/** Messages of a plugin that need no answer. */
export type PluginNotice =
  | { readonly kind: "log"; readonly level: PluginLogLevel; readonly line: string }
  | { readonly kind: "status"; readonly text: string }
  | { readonly kind: "problem"; readonly text: string | undefined }
  /** The failed members that the plugin keeps in its pools. */
  | { readonly kind: "kept"; readonly names: readonly string[]; readonly endpoints: readonly string[] }
  | { readonly kind: "serving"; readonly serving: "current" | "former" | "none" }
  | { readonly kind: "balancer"; readonly balancer: AnnouncedBalancer | undefined }
  /** The plugin has failed and must be stopped. */
  | { readonly kind: "failed"; readonly reason: string }
  /** The names of all queries that the plugin answers. */
  | { readonly kind: "answering"; readonly names: readonly string[] };

/** The connection of a running plugin to its agent. */
export interface PluginLink {
  request<N extends RequestName>(name: N, input: RequestInput<N>): Promise<RequestOutput<N>>;
  notify(notice: PluginNotice): void;
}

/** The changes since the last update. The plugin's member list changes before its listeners are called. */
export interface PluginUpdate {
  /** New and changed members, with all fields. */
  readonly changed: readonly PluginMember[];
  /** Names of members that the agent has removed. */
  readonly removed: readonly string[];
  readonly events: readonly PluginOccurrence[];
}

export type PluginOccurrence =
  | { readonly kind: "members"; readonly event: PluginMemberEvent; readonly members: readonly PluginMember[] }
  | { readonly kind: "user"; readonly event: PluginUserEvent }
  | { readonly kind: "signal"; readonly signal: PluginSignal };

/** The maximum lengths of texts in UTF-16 units. Longer texts are cut. */
export const textLengthMax = { log: 4096, status: 200, problem: 1000, reason: 1000 } as const;

export function cut(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 1)}…`;
}
