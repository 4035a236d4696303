import type { VersionVector } from "../../wire/messages.ts";

/** "none" appears only while nothing but an intent is known about a member. */
export const memberStatuses = ["none", "alive", "leaving", "left", "failed"] as const;
/** One of `memberStatuses`. "leaving": the member has announced its leave, but still runs. */
export type MemberStatus = (typeof memberStatuses)[number];

/** Keys and values that a member shows to all others, at most 512 bytes encoded. */
export type Tags = Readonly<Record<string, string>>;

/** A member of the cluster as this node sees it. The object is immutable: a change of the member creates a new one. */
export interface SerfMember {
  readonly name: string;
  /** IP literal. */
  readonly address: string;
  readonly port: number;
  readonly tags: Tags;
  readonly status: MemberStatus;
  readonly versions: VersionVector;
}
