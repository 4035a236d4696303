/** What a node knows about the failure of a member. Times are in milliseconds since 1970, by the clock of this node. */
export interface MemberFailure {
  /** When this node marked the member as failed. */
  readonly atMs: number;
  /** The node that declared the failure. */
  readonly declaredBy: string;
  /** The nodes that could not reach the member. The first has reported it, and the others have confirmed it. */
  readonly accusers: readonly { readonly name: string; readonly sinceMs: number }[];
  /**
   * How this node's own connection to the member ended. "refused": its host is up, but no process listens.
   * "no-answer": host or network are down, or the process hangs. "unknown": the member was reachable by then.
   */
  readonly cause: "refused" | "no-answer" | "unknown";
  /** The time of that connection. */
  readonly causeMs: number;
}
