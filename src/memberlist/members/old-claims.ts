import type { Endpoint } from "../../base/address.ts";
import { mark } from "../../base/marks.ts";
import { encodeMessage } from "../../wire/codecs.ts";
import type { NodeState } from "../../wire/messages.ts";
import type { Deps } from "../deps.ts";
import { RecentKeys } from "./recent-keys.ts";
import { isOutdated } from "./transitions.ts";

/** `notify` sends a member its own leave message at most once in this time. */
const pauseMs = 1_000;

/**
 * Filters out gossip messages and push/pull records that are older than this node's member list.
 *
 * An outdated alive message about a member that has left needs an answer. A restarted node counts its incarnation anew,
 * and raises it above that of its old leave only once it hears of that leave. It does not hear of it if it joins
 * through a node that has restarted too. The other members then ignore the node, and spread the old leave. Gossip does
 * not go to members that have left, so with HashiCorp's memberlist, the node stays out until its next push/pull with
 * one of the others. In serf-ts, they send it the leave, so that it can refute at once.
 */
export class OldClaims {
  private readonly deps: Deps;
  private readonly notified: RecentKeys;

  constructor(deps: Deps) {
    this.deps = deps;
    this.notified = new RecentKeys(deps.clock, pauseMs);
  }

  /** Whether the claim is outdated. The check allocates nothing, as gossip brings each message about ten times. */
  dismiss(name: string, state: NodeState, claim: Endpoint & { readonly incarnation: number }): boolean {
    const { options, table } = this.deps;
    const row = table.find(name);
    if (row < 0) return false;
    const { address, port } = table.descriptorOf(row);
    const samePlace = address === claim.address && port === this.deps.knownPort(claim.port);
    const aboutUs = name === options.nodeName;
    const isOld = isOutdated(
      state,
      claim.incarnation,
      table.stateOf(row),
      table.incarnationOf(row),
      samePlace,
      aboutUs,
    );
    if (isOld && state === "alive") this.notify(row);
    return isOld;
  }

  /** If the member in this row has left, sends it its own leave message. A member that has restarted refutes it. */
  notify(row: number): void {
    const { options, packets, table } = this.deps;
    if (row < 0 || table.stateOf(row) !== "left") return;
    const member = table.view(row);
    const { incarnation, name } = member;
    if (name === options.nodeName || this.notified.has(name)) return;
    mark("a member is sent its own leave");
    this.notified.record(name);
    packets.send(member, name, [encodeMessage({ kind: "dead", incarnation, node: name, from: name })]);
  }
}
