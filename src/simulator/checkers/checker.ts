import type { ChannelFailure } from "../../memberlist/channels/channel.ts";
import type { Descriptor } from "../../memberlist/members/directory.ts";
import type { SerfEvent } from "../../serf/events/events.ts";
import type { NodeState } from "../../wire/messages.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { Deliveries } from "./deliveries.ts";

/** The entry of a member in a node's member list. */
export interface Seen {
  readonly name: string;
  readonly state: NodeState;
  readonly incarnation: number;
  readonly descriptor: Descriptor;
}

/** A change in the member list of `observer`. `before` or `after` is undefined if the member was not listed. */
export interface MemberChange {
  readonly observer: SimulatedNode;
  readonly before: Seen | undefined;
  readonly after: Seen | undefined;
}

/** A user event that a scenario sent. Its name is unique. */
export interface SentEvent {
  readonly name: string;
  readonly sender: SimulatedNode;
  readonly atMs: number;
}

/** A query that a scenario sent. Its payload is unique. */
export interface AskedQuery {
  readonly asker: SimulatedNode;
  readonly payload: string;
}

/** A call over a channel that a scenario made. */
export interface MadeCall {
  readonly caller: SimulatedNode;
  readonly callee: SimulatedNode;
  /** The time that the handler takes. */
  readonly handlerMs?: number | undefined;
  /** The caller gives up after this time. */
  readonly giveUpMs?: number | undefined;
}

/** The state of a simulation that checkers can read. */
export interface CheckedWorld {
  readonly nowMs: number;
  /** Every process of every node, oldest first. A restart adds a new one. */
  readonly lives: readonly SimulatedNode[];
  /** The nodes that are running and not about to leave. */
  readonly running: readonly SimulatedNode[];
  /** True if no link has a fault. Links can still be slow, or rejected by a firewall. */
  readonly isNetworkFair: boolean;
  /** True if all links are quick and without a fault, and all processes and their clocks run normally. */
  readonly isSound: boolean;
  /** The time at which the last fault ended. Infinity while there may be a fault, or if the network is not sound. */
  readonly faultsEndedMs: number;
  /**
   * The time at which the cluster settled after the last fault, so that no checker had an unmet condition. Infinity if
   * it has not settled, or if the network is not sound.
   */
  readonly calmSinceMs: number;
  /** True if no packet from one node to the other can be lost or held up. */
  passesPackets(from: SimulatedNode, to: SimulatedNode): boolean;
  /** Returns the addresses whose traffic to `address` is rejected by a firewall. */
  rejectedFrom(address: string): ReadonlySet<string>;
}

/**
 * Checks one property of a simulation. The simulation calls the methods that the checker has. The checker passes
 * violations to `report`, in one sentence and with the affected node. It must not change the simulation.
 */
export interface Checker {
  readonly name: string;
  /** Called when a node starts. `former` is the previous process with the same name and disk. */
  nodeStarted?(node: SimulatedNode, former: SimulatedNode | undefined): void;
  /** Called when a node has stopped for any reason. */
  nodeEnded?(node: SimulatedNode): void;
  /** Called each time a process has handled a packet, stream data or a timer. */
  turned?(node: SimulatedNode): void;
  /** Called when the entry of a member in a node's member list has changed. */
  memberChanged?(change: MemberChange): void;
  /** Called when a node has reported an event to its application. */
  told?(node: SimulatedNode, event: SerfEvent): void;
  /** Called when a node is asked to send a user event. */
  eventSent?(event: SentEvent): void;
  /** Called when the sender of a user event has reported success to its application. */
  eventAccepted?(event: SentEvent): void;
  /** Called when the sender of a user event has reported an error to its application. */
  eventRefused?(event: SentEvent): void;
  /** Called when a node is asked to send a query. */
  queryAsked?(query: AskedQuery): void;
  /** Called when an answer or ack has reached the node that sent the query. `payload` is undefined for an ack. */
  answered?(query: AskedQuery, from: string, payload: string | undefined): void;
  /** Called when the query has ended and accepts no more answers. */
  queryEnded?(query: AskedQuery): void;
  /** Called when a node begins a call. */
  callMade?(call: MadeCall): void;
  /** Called when the request of a call has reached a service. */
  callServed?(call: MadeCall, by: SimulatedNode): void;
  /** Called when the call has ended for its caller. `isAnswered` is true if the caller received the right answer. */
  callEnded?(call: MadeCall, failure: ChannelFailure | undefined, isAnswered: boolean): void;
  /**
   * Called when a second cluster takes over the address of a stopped node. If that cluster needs special options to
   * stay separate, `excuse` gives the reason.
   */
  addressTaken?(excuse: string | undefined): void;
  /** Returns how many deliveries so far had to succeed, and how many were allowed to fail, by reason. */
  deliveries?(): Deliveries;
  /**
   * Called repeatedly after the last fault. Returns a condition that is not met yet, or undefined. If the time limit is
   * reached, the simulation reports the condition as a violation.
   */
  unsettled?(): string | undefined;
  /** Called after the last step of a scenario. The simulation goes on while the result is true. */
  isWatching?(): boolean;
}

/** Reports a violation. */
export type Report = (problem: string, node?: SimulatedNode) => void;

/** Creates a checker. `name` is the name of the checker. */
export interface CheckerFactory {
  readonly name: string;
  /** Creates a checker for one simulation. The checker calls `report` for each violation. */
  create(world: CheckedWorld, report: Report): Checker;
}
