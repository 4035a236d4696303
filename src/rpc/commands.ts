/**
 * The RPC protocol as one table: every command with its request, its response and the records it streams. Server and
 * client both use it. Field names are those on the wire. As in HashiCorp Serf, an absent or nil field has its zero
 * value, and unknown fields are ignored.
 */

import * as v from "valibot";
import { utf8Decode, utf8Encode } from "../base/bytes.ts";
import { isServiceName, isVersion } from "../base/services.ts";
import { withAnyKey } from "./any-key.ts";
import type { FrameValue } from "./framing.ts";

/** The only version of the protocol. */
export const rpcVersion = 1;

/** The errors that the server returns. The texts are those of HashiCorp Serf, because clients compare them. */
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
  /** Only serf-ts sends the following two. */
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

/** Checks a decoded body and fills in absent fields, or describes the first problem. */
export interface BodyReader<T> {
  (frame: unknown): { readonly value: T } | { readonly problem: string };
  /** The names of the fields. Undefined for a map of maps. */
  readonly fields: readonly string[] | undefined;
}
type Read<R> = R extends BodyReader<infer T> ? T : never;

/** Returns a reader with the plain type of the body, so that the package's declarations do not contain the schema. */
function body<T extends object>(schema: v.GenericSchema<unknown, T>): BodyReader<T> {
  const read = (frame: unknown) => {
    const result = v.safeParse(schema, frame, { abortEarly: true });
    if (result.success) return { value: result.output };
    const [issue] = result.issues;
    return { problem: `${v.getDotPath(issue) ?? "body"}: ${issue.message}` };
  };
  return Object.assign(read, { fields: "entries" in schema ? Object.keys(schema.entries as object) : undefined });
}

const text = v.nullish(
  v.union([
    v.string(),
    v.pipe(
      v.instance(Uint8Array),
      v.transform((bytes) => utf8Decode(bytes)),
    ),
  ]),
  "",
);
const bytes = v.nullish(
  v.union([
    v.instance(Uint8Array),
    v.pipe(
      v.string(),
      v.transform((value) => utf8Encode(value)),
    ),
  ]),
  () => new Uint8Array(0),
);
const flag = v.nullish(v.boolean(), false);
const textList = v.nullish(v.array(text), () => []);
const textMap = v.nullish(withAnyKey(v.record(v.string(), text)), () => ({}));
/** Up to 64 bits. It is a bigint only if a number would not be exact. */
const unsigned = v.nullish(
  v.union([v.pipe(v.number(), v.safeInteger(), v.minValue(0)), v.pipe(v.bigint(), v.minValue(0n))]),
  0,
);
const signed = v.nullish(v.union([v.pipe(v.number(), v.safeInteger()), v.bigint()]), 0);
const byte = integer(0, 255);
const natural = integer(0, 2 ** 31 - 1);
const label = v.pipe(v.string(), v.nonEmpty(), v.maxLength(256));

function integer(min: number, max: number) {
  return v.nullish(v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max)), 0);
}

export const requestHeader = body(v.object({ Command: text, Seq: unsigned }));
export const responseHeader = body(v.object({ Error: text, Seq: unsigned }));

/** Milliseconds since 1970. */
const wallTime = v.nullish(v.number(), 0);
/** Only serf-ts sends it, and only for members under suspicion. HashiCorp Serf's clients ignore unknown fields. */
const suspicionRecord = v.object({
  Accusers: v.nullish(v.array(v.object({ Name: text, Since: wallTime })), () => []),
  Since: wallTime,
});

const memberRecord = v.object({
  /** 4 or 16 bytes. */
  Addr: bytes,
  DelegateCur: byte,
  DelegateMax: byte,
  DelegateMin: byte,
  /** Only serf-ts sends it, on request, and only if the tags do not say everything. It is JSON: see `KnownInstances`. */
  Instances: v.exactOptional(v.string()),
  Name: text,
  Port: integer(0, 65_535),
  ProtocolCur: byte,
  ProtocolMax: byte,
  ProtocolMin: byte,
  Status: text,
  Suspicion: v.exactOptional(suspicionRecord),
  Tags: textMap,
});
const number = v.nullish(v.number(), 0);
/** In seconds, except `Error`, which is a ratio. */
const coordinateRecord = v.object({
  Adjustment: number,
  Error: number,
  Height: number,
  Vec: v.nullish(v.array(number), () => []),
});

const count = integer(-(2 ** 31), 2 ** 31 - 1);

/** This body also follows an error. It then lists the nodes that failed, with their reasons. */
const keyReportRecord = v.object({
  /** The number of nodes that have each key. Only `list-keys` fills it. */
  Keys: v.nullish(v.record(v.string(), count), () => ({})),
  Messages: textMap,
  NumErr: count,
  NumNodes: count,
  NumResp: count,
});
/** `Unsaved` has the nodes on which a restart undoes the change. Only serf-ts sends it. */
const keyChangeRecord = v.object({ ...keyReportRecord.entries, Unsaved: v.nullish(v.array(v.string())) });
/** `PrimaryKeys` is the number of nodes that encrypt with each key. Only serf-ts sends it. */
const keyListRecord = v.object({
  ...keyReportRecord.entries,
  PrimaryKeys: v.nullish(v.record(v.string(), count), () => ({})),
});
const readCoordinate = body(coordinateRecord);
const readMember = body(memberRecord);
const readKeyReport = body(keyChangeRecord);
const readKeyList = body(keyListRecord);
const keyChange = { request: body(v.object({ Key: text })), response: readKeyReport };

/** What a target knows about a run, besides its result. */
const deployRecord = v.object({
  Force: flag,
  Service: v.pipe(text, v.check(isServiceName, "is not the name of a service")),
  Version: v.pipe(text, v.check(isVersion, "is not a version")),
});

const runFactsRecord = v.object({
  Deploy: v.exactOptional(deployRecord),
  From: text,
  Held: flag,
  ID: text,
  LateBytes: number,
  Name: text,
  OutputBytes: number,
  Phase: text,
  Problem: text,
  Saved: flag,
  Signer: text,
  Started: wallTime,
  User: text,
});

const instanceChange = body(v.object({ Saved: flag }));
const memberList = body(v.object({ Members: v.nullish(v.array(memberRecord), () => []) }));

/**
 * A record of `stream`. A member event has `Members`. User events and queries have the other fields, and only a query
 * has an `ID`.
 */
const eventRecord = body(
  v.object({
    Coalesce: flag,
    Event: text,
    ID: unsigned,
    LTime: unsigned,
    Members: v.nullish(v.array(memberRecord), () => []),
    Name: text,
    Payload: bytes,
    /**
     * Only serf-ts sends it, with `Event` "missed": the number of records lost at this point. The client must have set
     * `Missed` in its request.
     */
    Missed: unsigned,
  }),
);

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
  handshake: { request: body(v.object({ Version: integer(-(2 ** 31), 2 ** 31 - 1) })) },
  auth: { request: body(v.object({ AuthKey: text })) },
  /** Only in serf-ts. `Checks` is JSON: see checks.ts. */
  checks: { request: body(v.object({ Node: text })), response: body(v.object({ Checks: text })) },
  /** Only serf-ts has this command, `register` and `maintenance`. */
  deregister: { request: body(v.object({ ID: text, Service: text })), response: instanceChange },
  event: { request: body(v.object({ Coalesce: flag, Name: text, Payload: bytes })) },
  /** Only serf-ts has this command. `Output` is JSON: see `rpc/examination`. */
  examine: { request: body(v.object({ Nodes: textList })), response: body(v.object({ Output: text })) },
  /** Only serf-ts has this command. `Output` is JSON: see `base/member-failure`. It is null if none is known. */
  failure: { request: body(v.object({ Node: text })), response: body(v.object({ Output: text })) },
  "force-leave": { request: body(v.object({ Node: text, Prune: flag })) },
  "get-coordinate": {
    request: body(v.object({ Node: text })),
    response: body(
      v.object({
        /** All fields are zero if `Ok` is false. */
        Coord: v.nullish(coordinateRecord, () => v.parse(coordinateRecord, {})),
        Ok: flag,
      }),
    ),
  },
  join: {
    request: body(v.object({ Existing: textList, Replay: flag })),
    response: body(v.object({ Num: integer(-(2 ** 31), 2 ** 31 - 1) })),
  },
  "install-key": keyChange,
  leave: {},
  "list-keys": { response: readKeyList },
  maintenance: {
    request: body(v.object({ Enable: flag, ID: text, Reason: text, Service: text })),
    response: instanceChange,
  },
  members: { response: memberList },
  "members-filtered": {
    request: body(v.object({ Instances: v.exactOptional(v.boolean()), Name: text, Status: text, Tags: textMap })),
    response: memberList,
  },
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
        /** In nanoseconds. With 0, the agent chooses. */
        Timeout: signed,
      }),
    ),
    /** `Type` is "ack", "response", or "done" at the end of the query. */
    record: body(v.object({ From: text, Payload: bytes, Type: text })),
  },
  register: { request: body(v.object({ Services: textList })), response: instanceChange },
  respond: { request: body(v.object({ ID: unsigned, Payload: bytes })) },
  "remove-key": keyChange,
  /** Only serf-ts has this command and the next. docs/reference/RPC.md explains the fields. */
  run: {
    request: body(
      v.object({
        Action: v.picklist([
          "run",
          "dry-run",
          "result",
          "renew",
          "release",
          "drain",
          "undrain",
          "cancel",
          "stop",
          "list",
        ]),
        Deploy: v.exactOptional(deployRecord),
        DrainMs: natural,
        HealthTimeoutMs: natural,
        HeldMs: number,
        Hold: flag,
        ID: label,
        Name: text,
        Node: text,
        Nonce: text,
        PayloadHash: text,
        RestartTimeoutMs: natural,
        Signature: text,
        Signs: flag,
        Targets: natural,
        Tickets: bytes,
        TimeoutMs: natural,
        User: text,
        Verdict: v.exactOptional(v.object({ Problem: text, Reason: text, Status: text })),
      }),
    ),
    record: body(
      v.object({
        Cancelled: flag,
        Cut: flag,
        Deployed: v.exactOptional(v.object({ Saved: flag, Version: text })),
        DurationMs: number,
        ExitCode: number,
        Nonce: text,
        Output: bytes,
        Reason: text,
        Run: v.exactOptional(runFactsRecord),
        Status: text,
        Targets: natural,
        Type: text,
        Version: natural,
      }),
    ),
  },
  "run-payload": { request: body(v.object({ Append: flag, Payload: bytes })) },
  stats: { response: body(v.record(v.string(), textMap)) },
  stop: { request: body(v.object({ Stop: unsigned })) },
  /** Only serf-ts knows `Missed`: the client asks for the number of records it loses. */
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
export type CoordinateRecord = Read<typeof readCoordinate>;
export type KeyReportRecord = Read<typeof readKeyReport> & Partial<Read<typeof readKeyList>>;
export type MemberRecord = Read<typeof readMember>;

export function isCommandName(name: string): name is CommandName {
  return Object.hasOwn(commands, name);
}

export function commandDeclaration(name: CommandName): CommandDeclaration {
  return commands[name];
}

/** Whether a body follows the header of a response. It also follows an error, if the server evaluated the command. */
export function responseHasBody(command: CommandName, error: string): boolean {
  return commandDeclaration(command).response !== undefined && !errorsWithoutBody.has(error);
}

export type Body = { readonly [key: string]: FrameValue };
