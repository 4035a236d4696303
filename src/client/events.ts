import type { OfKind } from "../api-helpers/listeners.ts";
import { type Payload, toBuffer } from "../api-helpers/payload.ts";
import type { MissedEvents } from "../api-helpers/subscription.ts";
import type { AgentMember } from "../rpc/agent-member.ts";
import type { RecordOf } from "../rpc/commands.ts";
import { decodeMember } from "../rpc/views.ts";

/** An event from the agent's event stream. */
export type AgentEvent =
  | {
      readonly kind: "member-join" | "member-leave" | "member-failed" | "member-update" | "member-reap";
      readonly members: readonly AgentMember[];
    }
  | {
      readonly kind: "user";
      readonly lamportTime: number;
      readonly name: string;
      readonly payload: Uint8Array;
      readonly coalesce: boolean;
    }
  | {
      readonly kind: "query";
      readonly id: number;
      readonly lamportTime: number;
      readonly name: string;
      readonly payload: Uint8Array;
    };

/** A query event with a function that answers it. */
export type ReceivedQuery = OfKind<AgentEvent, "query"> & {
  readonly payload: Payload;
  /**
   * Answers the query. Never rejects: if the agent did not accept the answer, the result has the `error`. The agent
   * rejects a second answer, and an answer that is late or too large.
   */
  respond(payload: Uint8Array | string): Promise<{ readonly error: Error | undefined }>;
};

/** An event from `SerfClient.events`, or for a listener. */
export type ClientEvent =
  | Exclude<AgentEvent, { readonly kind: "user" | "query" }>
  | (OfKind<AgentEvent, "user"> & { readonly payload: Payload })
  | ReceivedQuery
  | MissedEvents;

/** The client event of this kind. */
export type ClientEventOf<K extends ClientEvent["kind"]> = OfKind<ClientEvent, K>;

export const eventKinds: readonly ClientEvent["kind"][] = [
  "member-join",
  "member-leave",
  "member-failed",
  "member-update",
  "member-reap",
  "user",
  "query",
  "missed",
];

export function toEvent(record: RecordOf<"stream">): AgentEvent | MissedEvents {
  const { Name: name, Payload: bytes } = record;
  const payload = toBuffer(bytes);
  const lamportTime = Number(record.LTime);
  switch (record.Event) {
    case "user":
      return { kind: "user", lamportTime, name, payload, coalesce: record.Coalesce };
    case "query":
      return { kind: "query", id: Number(record.ID), lamportTime, name, payload };
    case "missed":
      return { kind: "missed", count: Number(record.Missed) };
    default:
      return { kind: record.Event as "member-join", members: record.Members.map(decodeMember) };
  }
}
