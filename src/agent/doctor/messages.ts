/** The request that an examining agent sends to a member, and the answer. Both are JSON. */

import * as v from "valibot";
import { utf8Decode } from "../../base/bytes.ts";
import { boundedList, type Checked, peersMax, seedList, seedsMax, selfReport } from "../../rpc/member-reports.ts";

const request = v.object({
  /** The digest of the names that the asker lists as alive. */
  digest: v.string(),
  /** The members to test in addition to the asking agent. Without `peers`, only the member lists are compared. */
  peers: v.exactOptional(boundedList(v.string(), peersMax)),
  /** The report goes to a client that is not its agent's owner, so it must have no secrets. */
  isPublic: v.exactOptional(v.boolean()),
  /** Asks for the member lists of these seeds. The examined member ignores addresses that are not its own seeds. */
  seeds: v.exactOptional(boundedList(v.string(), seedsMax)),
});
const answer = v.object({
  /** The names that the member lists as alive. Absent if their digest equals that of the request. */
  alive: v.exactOptional(v.array(v.string())),
  report: v.exactOptional(selfReport),
  seeds: v.exactOptional(boundedList(seedList, seedsMax)),
});

export type ExaminationRequest = Checked<typeof request>;
export type ExaminationAnswer = Checked<typeof answer>;

/** Throws if the bytes are not a request. */
export function decodeRequest(bytes: Uint8Array): ExaminationRequest {
  return v.parse(request, JSON.parse(utf8Decode(bytes)), { abortEarly: true });
}

/** Throws if the bytes are not an answer. */
export function decodeAnswer(bytes: Uint8Array): ExaminationAnswer {
  return v.parse(answer, JSON.parse(utf8Decode(bytes)), { abortEarly: true });
}
