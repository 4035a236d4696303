/**
 * The RPC protocol as one table: every command with its request, its response and the records it streams. Server and
 * client both use it. The fields have their wire names. As in HashiCorp Serf, an absent or nil field has its zero
 * value, and unknown fields are ignored. The folder `bodies` has the larger bodies, by topic.
 */

import * as v from "valibot";
import type { BodyReader, Read } from "./bodies/body-reader.ts";
import { body, byte, bytes, flag, int32, number, signed, text, textList, textMap, unsigned } from "./bodies/fields.ts";
import { deregister, maintenance, register } from "./bodies/instances.ts";
import { keyChange, listKeys } from "./bodies/keys.ts";
import { eventRecord, getCoordinate, memberList, membersFiltered } from "./bodies/members.ts";
import { cutover, run, runPayload } from "./bodies/runs.ts";
import type { FrameValue } from "./framing.ts";

export type { KeyReportRecord } from "./bodies/keys.ts";
export type { CoordinateRecord, MemberRecord } from "./bodies/members.ts";
export type { BodyReader };

/** The only version of the protocol. */
export const rpcVersion = 1;

/** The errors that the server returns. The texts match HashiCorp Serf's, because clients compare them. */
export const rpcErrors = {
  unsupportedCommand: "Unsupported command",
  unsupportedVersion: "Unsupported IPC version",
  duplicateHandshake: "Handshake already performed",
  handshakeRequired: "Handshake required",
  authRequired: "Authentication required",
  invalidAuthToken: "Invalid authentication token",
  monitorExists: "Monitor already exists",
  invalidFilter: "Invalid event filter",
  streamExists: "Stream with given sequence exists",
  invalidQueryId: "No pending queries matching ID",
  /** Only serf-ts sends `tooManyClients` and `noPlugins`. */
  tooManyClients: "this agent takes no more clients now",
  noPlugins: "this agent runs no plugins",
} as const;

/** Errors that the server returns before it evaluates the command. No body follows them, whatever the command. */
const errorsWithoutBody: ReadonlySet<string> = new Set([
  rpcErrors.unsupportedCommand,
  rpcErrors.handshakeRequired,
  rpcErrors.authRequired,
  rpcErrors.tooManyClients,
]);

export const requestHeader = body(v.object({ Command: text, Seq: unsigned }));
/** `Code` is a `RefusalCode`. Only a few errors of serf-ts have it. */
export const responseHeader = body(v.object({ Code: text, Error: text, Seq: unsigned }));

/**
 * A command without `request` or `response` has no such body. A command with `record` streams records under the
 * request's `Seq`.
 */
interface CommandDeclaration {
  readonly request?: BodyReader<object>;
  readonly response?: BodyReader<object>;
  readonly record?: BodyReader<object>;
}

export const commands = {
  handshake: { request: body(v.object({ Version: int32 })) },
  auth: { request: body(v.object({ AuthKey: text })) },
  /** Only serf-ts has this command. `Checks` is JSON: see `rpc/checks`. */
  checks: { request: body(v.object({ Node: text })), response: body(v.object({ Checks: text })) },
  /** Only serf-ts has `cutover`, `deregister`, `register` and `maintenance`. */
  cutover,
  deregister,
  event: { request: body(v.object({ Coalesce: flag, Name: text, Payload: bytes })) },
  /** Only serf-ts has this command. `Output` is JSON: see `rpc/examination`. */
  examine: { request: body(v.object({ Nodes: textList })), response: body(v.object({ Output: text })) },
  /** Only serf-ts has this command. `Output` is JSON: see `base/cluster/member-failure`. It is null without a known failure. */
  failure: { request: body(v.object({ Node: text })), response: body(v.object({ Output: text })) },
  "force-leave": { request: body(v.object({ Node: text, Prune: flag })) },
  "get-coordinate": getCoordinate,
  join: {
    request: body(v.object({ Existing: textList, Replay: flag })),
    response: body(v.object({ Num: int32 })),
  },
  "install-key": keyChange,
  leave: {},
  "list-keys": listKeys,
  maintenance,
  members: { response: memberList },
  "members-filtered": membersFiltered,
  monitor: { request: body(v.object({ LogLevel: text })), record: body(v.object({ Log: text })) },
  /**
   * Only serf-ts has this command. Input and output are JSON, because a plugin's answer has no schema.
   * `rpc/plugin-actions` defines the actions.
   */
  plugin: { request: body(v.object({ Action: text, Input: text })), response: body(v.object({ Output: text })) },
  /** Only serf-ts has this command. It sends the stored log lines, then new ones. */
  "plugin-logs": { request: body(v.object({ Instance: text })), record: body(v.object({ Log: text })) },
  query: {
    request: body(
      v.object({
        FilterNodes: textList,
        FilterTags: textMap,
        Name: text,
        Payload: bytes,
        RelayFactor: byte,
        RequestAck: flag,
        /** The time limit in nanoseconds. With 0, the agent chooses it. */
        Timeout: signed,
      }),
    ),
    /** `Type` is "ack", "response", or "done" at the end of the query. */
    record: body(v.object({ From: text, Payload: bytes, Type: text })),
  },
  register,
  respond: { request: body(v.object({ ID: unsigned, Payload: bytes })) },
  "remove-key": keyChange,
  /** Only serf-ts has this command. `Output` is JSON: see `services/consumers/routes`. */
  routes: {
    request: body(
      v.object({
        Draining: textList,
        Endpoints: textList,
        Nodes: textList,
        Owner: v.exactOptional(text),
        Services: textList,
        Survey: v.exactOptional(v.boolean()),
      }),
    ),
    response: body(v.object({ Output: text })),
  },
  /** Only serf-ts has `run` and `run-payload`. */
  run,
  "run-payload": runPayload,
  stats: { response: body(v.record(v.string(), textMap)) },
  stop: { request: body(v.object({ Stop: unsigned })) },
  /** With `Missed`, the agent reports how many records it has dropped for a slow client. Only serf-ts has `Missed`. */
  stream: { request: body(v.object({ Missed: flag, Type: text })), record: eventRecord },
  tags: { request: body(v.object({ DeleteTags: textList, Tags: textMap })) },
  /** Only serf-ts has this command. `Value` is the last value of a gauge, and the sum of all values otherwise. */
  telemetry: {
    response: body(
      v.object({
        Metrics: v.nullish(v.array(v.object({ Count: number, Kind: text, Name: text, Value: number })), () => []),
      }),
    ),
  },
  "use-key": keyChange,
} as const satisfies Record<string, CommandDeclaration>;

export type CommandName = keyof typeof commands;

type BodyOf<C extends CommandName, K extends keyof CommandDeclaration> =
  (typeof commands)[C] extends Record<K, infer R> ? Read<R> : undefined;
export type RequestOf<C extends CommandName> = BodyOf<C, "request">;
export type ResponseOf<C extends CommandName> = BodyOf<C, "response">;
export type RecordOf<C extends CommandName> = BodyOf<C, "record">;

export function isCommandName(name: string): name is CommandName {
  return Object.hasOwn(commands, name);
}

export function commandDeclaration(name: CommandName): CommandDeclaration {
  return commands[name];
}

/** Whether a body follows the header of a response. Even an error has a body, if the server evaluated the command. */
export function responseHasBody(command: CommandName, error: string): boolean {
  return commandDeclaration(command).response !== undefined && !errorsWithoutBody.has(error);
}

export type Body = { readonly [key: string]: FrameValue };
