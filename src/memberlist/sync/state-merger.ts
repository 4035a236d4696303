import { assert } from "../../base/errors.ts";
import type { Timer } from "../../base/host.ts";
import type { Rejected } from "../../base/rejected.ts";
import type { NodeStateRecord } from "../../wire/messages.ts";
import { unknownVersions, VersionRange } from "../../wire/versions.ts";
import type { Member } from "../members/member.ts";
import type { MemberDeps } from "../members/membership.ts";
import type { OwnName } from "../members/own-name.ts";

/** The cost of a record that may be new, compared with one that is known already. */
const newRecordCost = 16;
/**
 * The merge cost allowed in one turn of the event loop, about ten milliseconds of work. Then packets and timers are
 * handled. A state of up to 512 new members is merged in one turn.
 */
const costPerTurn = 512 * newRecordCost;
/** The limit on records in all waiting states, equal to the limit of one message. */
const waitingRecordsMax = 2 ** 20;

export interface MergerDeps extends MemberDeps {
  readonly names: Pick<OwnName, "receiveListing">;
}

/** Merges the data of the layer above in the answer to one join, in place of `UserDataDelegate.mergeInSlices`. */
export type AnswerMerge = (state: Uint8Array) => Iterator<unknown>;

interface RemoteState {
  readonly nodes: readonly NodeStateRecord[];
  readonly userState: Uint8Array;
  readonly join: boolean;
  /** This node has begun the push/pull. */
  readonly isAnswer?: boolean;
  readonly mergeAnswer?: AnswerMerge | undefined;
  readonly done: (problem: string | undefined) => void;
}

/**
 * Merges the states that push/pulls bring, one after the other. A large state is merged in slices, so that the node
 * answers pings in the meantime. Records that change nothing allocate nothing.
 */
export class StateMerger {
  private readonly deps: MergerDeps;
  private readonly waiting: RemoteState[] = [];
  private waitingRecords = 0;
  /** The number of merged records of the first waiting state. */
  private merged = 0;
  /** The unfinished merge, by the layer above, of the user data in the first waiting state. */
  private userMerge: Iterator<unknown> | undefined;
  private timer: Timer | undefined;
  /** Whether the state that is being merged is from a join, at an "eager" node that knew no other member before. */
  private isIntroduction = false;
  /**
   * Whether this node has had a push/pull. The member count does not show that, because gossip meant for an earlier
   * process at this address can add members first.
   */
  private hasExchanged = false;

  constructor(deps: MergerDeps) {
    this.deps = deps;
  }

  /**
   * Merges the members, and then the part of the layer above. `done` is called once, with the reason if the whole state
   * was refused. If the state is small and no other one waits, the call is synchronous. `stop` cancels the call.
   */
  merge(state: RemoteState): void {
    if (this.waiting.length > 0 && this.waitingRecords + state.nodes.length > waitingRecordsMax) {
      state.done("too many states are waiting to be merged");
      return;
    }
    this.waiting.push(state);
    this.waitingRecords += state.nodes.length;
    if (this.waiting.length > 1) return;
    // Begin a large state in the next turn of the event loop. This turn has already decoded it and encoded the answer.
    if (state.nodes.length > costPerTurn) this.timer = this.deps.timers.after(0, () => this.begin(state));
    else this.begin(state);
  }

  stop(): void {
    this.timer?.cancel();
    this.waiting.length = this.waitingRecords = 0;
    this.userMerge = undefined;
  }

  private begin(state: RemoteState): void {
    const problem = this.findProblem(state);
    if (problem !== undefined) {
      this.finish(state, problem);
      return;
    }
    // Look at the record with this node's name first, before the merge makes this node refute it. Only a push/pull
    // gives the address of a suspect or failed member, which shows whether the record is about another node.
    const { membership, options } = this.deps;
    const own = state.nodes.find(({ name }) => name === options.nodeName);
    const source = {
      isOwnClaim: own === state.nodes[0],
      isLone: state.nodes.length === 1,
      isAnswer: state.isAnswer === true,
    };
    const isNew = membership.size === 1 || !this.hasExchanged;
    this.hasExchanged = true;
    // Adopt the form (4 or 16 bytes) in which the peer lists this node's address: at the first push/pull, and whenever
    // the peer has missed an update. The first form can be wrong, because serf-ts 0.3.0 relays every address in 4
    // bytes. HashiCorp Serf ignores updates in the wrong form.
    if (own !== undefined && (isNew || own.incarnation < membership.self.incarnation)) membership.takeAddressForm(own);
    this.deps.names.receiveListing(own && this.asMember(own), source);
    this.deps.delegates.userData?.notePeers?.(state.nodes);
    this.isIntroduction = state.join && membership.size === 1 && options.dissemination === "eager";
    this.proceed(state);
  }

  private proceed(state: RemoteState): void {
    const { membership } = this.deps;
    const { nodes } = state;
    for (let cost = 0; cost < costPerTurn && this.merged < nodes.length; )
      cost += membership.merge(nodes[this.merged++]!, this.isIntroduction) ? newRecordCost : 1;
    // A delegate may have stopped this node.
    if (this.waiting[0] !== state) return;
    if (this.merged === nodes.length && this.proceedAbove(state)) {
      // Announce this node again, because it knew no member to send its first announcement to.
      if (this.isIntroduction) membership.introduceSelf();
      this.finish(state, undefined);
    } else if (this.waiting[0] === state) this.timer = this.deps.timers.after(0, () => this.proceed(state));
  }

  /** Runs one step of the layer above's merge of the user data. Returns true when that merge is complete. */
  private proceedAbove({ userState, join, mergeAnswer }: RemoteState): boolean {
    const { userData } = this.deps.delegates;
    if (userState.length === 0 || userData === undefined) return true;
    this.userMerge ??= mergeAnswer?.(userState) ?? userData.mergeInSlices?.(userState, join);
    if (this.userMerge !== undefined) return this.userMerge.next().done === true;
    userData.mergeRemoteState(userState, join);
    return true;
  }

  private finish(state: RemoteState, problem: string | undefined): void {
    // A delegate may have stopped this node.
    if (this.waiting[0] !== state) return;
    this.waiting.shift();
    this.waitingRecords -= state.nodes.length;
    assert(this.waiting.length > 0 || this.waitingRecords === 0, "only waiting states count against the limit");
    this.merged = 0;
    this.userMerge = undefined;
    const next = this.waiting[0];
    if (next !== undefined) this.timer = this.deps.timers.after(0, () => this.begin(next));
    state.done(problem);
  }

  private findProblem({ nodes, join }: RemoteState): string | undefined {
    const { merge } = this.deps.delegates;
    const problem = this.findIncompatible(nodes);
    if (problem !== undefined || !join || merge === undefined) return problem;
    return merge.refuseMerge(nodes.map((record) => this.asMember(record)));
  }

  /**
   * Returns the problem if a local or remote member has a protocol version that others do not support. Nothing is
   * merged then. The loops use indexes, because iterators would allocate for each member.
   */
  private findIncompatible(nodes: readonly NodeStateRecord[]): string | undefined {
    const { table } = this.deps;
    const range = new VersionRange();
    for (let index = 0; index < nodes.length; index++) range.narrow(nodes[index]!.state, nodes[index]!.versions);
    for (let row = 0; row < table.length; row++) range.narrow(table.stateOf(row), table.descriptorOf(row).versions);
    let problem: Rejected | undefined;
    for (let index = 0; index < nodes.length; index++)
      problem ??= range.exclude(nodes[index]!.name, nodes[index]!.versions);
    for (let row = 0; row < table.length; row++) {
      const { name, versions } = table.descriptorOf(row);
      problem ??= range.exclude(name, versions);
    }
    return problem?.detail;
  }

  private asMember(record: NodeStateRecord): Member {
    const { port, versions = unknownVersions } = record;
    return { ...record, port: this.deps.knownPort(port), versions };
  }
}
