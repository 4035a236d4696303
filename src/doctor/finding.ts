import type { ServiceStatus } from "../services/status/status.ts";

/** Something that `serf doctor` found, or could not examine. Its strings can contain text from other members. */
export interface Finding {
  /** The kind of finding, for programs: "udp-blocked". */
  readonly id: string;
  readonly severity: "problem" | "unexamined" | "note";
  readonly title: string;
  /** The names of the members concerned, sorted. */
  readonly members: readonly string[];
  readonly evidence: readonly string[];
  readonly remedy: string;
}

/** The result of `serf doctor`. */
export interface Diagnosis {
  /** The name of the agent that was asked. */
  readonly agent: string;
  /** "incomplete": no problem was found, but something could not be examined. */
  readonly verdict: "healthy" | "incomplete" | "problems";
  readonly summary: string;
  /** The number of members that are alive or failed. */
  readonly memberCount: number;
  /** The number of members that reported their own state. */
  readonly examinedCount: number;
  /** Problems come first, and notes last. */
  readonly findings: readonly Finding[];
  /** The status of each service. Absent if the cluster has none. */
  readonly statuses?: readonly ServiceStatus[];
}
