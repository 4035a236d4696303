import type { Endpoint } from "../../base/address.ts";
import { mark } from "../../base/marks.ts";
import { encodeMessage } from "../../wire/codecs.ts";
import type { NodeState } from "../../wire/messages.ts";
import type { Deps } from "../deps.ts";
import { RecentKeys } from "./recent-keys.ts";
import { isOutdated } from "./transitions.ts";

/** A member gets one notice in this time. */
const pauseMs = 1_000;

/**
 * Finds the messages and records about members that this node's list has overtaken.
 *
 * One of them needs an answer. A restarted node counts its incarnation anew, and outbids its leave when a member shows it
 * that. But it can join a node that has restarted too, and does not know of the leave. The other members then ignore it,
 * and spread the old leave. Gossip does not go to members that have left, so with HashiCorp's memberlist, it stays out
 * until its next push/pull with one of them. Here they send it the leave.
 */
export class OldClaims {
  private readonly deps: Deps;
  private readonly notified: RecentKeys;

  constructor(deps: Deps) {
    this.deps = deps;
    this.notified = new RecentKeys(deps.clock, pauseMs);
  }

  /** Whether the claim changes nothing. Gossip brings each message about ten times, so copies allocate nothing. */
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

  /** If the member in this row has left, sends it its own leave. If it runs again, it refutes that. */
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
