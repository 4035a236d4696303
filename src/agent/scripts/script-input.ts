/** The data of an event for a script: environment variables and standard input. */

import { utf8Encode } from "../../base/bytes.ts";
import type { MemberEvent, SerfEvent } from "../../serf/events/events.ts";
import type { SerfMember } from "../../serf/members/member.ts";

/** Why a script starts: an event, or `serf run` on the member `from`. */
export type ScriptTrigger =
  | SerfEvent
  | {
      readonly kind: "run";
      readonly name: string;
      readonly id: string;
      readonly from: string;
      /** The verified name of the signer, if the request was signed. */
      readonly signer?: string;
      /** The user who has started the run, as the caller claims. It is not verified. */
      readonly user?: string;
      /** The service, if the run is a deploy. */
      readonly service?: string | undefined;
      readonly isRestart?: boolean | undefined;
      readonly isCatchUp?: boolean | undefined;
      readonly token?: string | undefined;
      readonly payload: Uint8Array;
    };

/** Returns the variables for a script, in addition to those of the agent. */
export function scriptEnvironment(event: ScriptTrigger, self: SerfMember): Record<string, string> {
  const tags = Object.entries(self.tags).map(([name, value]) => [
    `SERF_TAG_${name.toUpperCase().replace(/[^A-Z0-9_]/gu, "_")}`,
    value,
  ]);
  return {
    SERF_EVENT: event.kind,
    SERF_SELF_NAME: self.name,
    SERF_SELF_ROLE: roleOf(self),
    ...Object.fromEntries(tags),
    ...namedEnvironment(event),
  };
}

function namedEnvironment(event: ScriptTrigger): Record<string, string> {
  switch (event.kind) {
    case "user":
      return { SERF_USER_EVENT: event.name, SERF_USER_LTIME: String(event.lamportTime) };
    case "query":
      return { SERF_QUERY_NAME: event.name, SERF_QUERY_LTIME: String(event.lamportTime) };
    case "run":
      return {
        SERF_RUN_NAME: event.name,
        SERF_RUN_ID: event.id,
        SERF_RUN_FROM: event.from,
        SERF_RUN_SERVICE: event.service ?? "",
        SERF_RUN_RESTART: event.isRestart ? "1" : "",
        SERF_RUN_CATCH_UP: event.isCatchUp ? "1" : "",
        SERF_RUN_TOKEN: event.token ?? "",
        SERF_RUN_SIGNER: event.signer ?? "",
        SERF_RUN_CLAIMED_USER: event.user ?? "",
      };
    default:
      return {};
  }
}

/**
 * Returns the script's standard input: one line for each member, or the payload. A line feed is added to the payload,
 * because `read` needs it. The payload of a run can be a file, and stays unchanged.
 */
export function scriptInput(event: ScriptTrigger): Uint8Array {
  if (!("payload" in event)) return utf8Encode(memberLines(event));
  const { payload } = event;
  if (event.kind === "run" || payload.length === 0 || payload.at(-1) === 0x0a) return payload;
  return Buffer.concat([payload, Buffer.from("\n")]);
}

/** "NAME ADDRESS ROLE TAGS", separated by tabs. */
function memberLines(event: MemberEvent): string {
  return event.members
    .map((member) => {
      const pairs = Object.entries(member.tags).map(([key, value]) => `${key}=${value}`);
      const columns = [member.name, member.address, roleOf(member), pairs.join(",")];
      return `${columns.map((column) => column.replaceAll("\t", "\\t").replaceAll("\n", "\\n")).join("\t")}\n`;
    })
    .join("");
}

function roleOf({ tags: { role = "" } }: SerfMember): string {
  return role;
}
