/** A balancer's pool that sent requests to a member before a deploy's script. */
export interface FormerPool {
  /** As `describePool` gives it. */
  readonly name: string;
  /** The member of the balancer. */
  readonly member: string;
  /** The other members that were healthy, but did not pass the balancer's check. One can become the leader. */
  readonly standbys: readonly string[];
}
