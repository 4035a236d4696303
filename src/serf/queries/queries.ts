import type { Host } from "../../base/host.ts";
import { localEndpoint } from "../deps.ts";
import type { QueryEvent } from "../events/events.ts";
import type { Tags } from "../members/member.ts";
import { NameVote } from "../members/name-vote.ts";
import { InternalQueries, internalQueryPrefix, isInternalQuery } from "./internal-queries.ts";
import { KeyAnswers, type KeyAnswersDeps } from "./key-answers.ts";
import { KeyManager } from "./key-manager.ts";
import { isKeyQuery, whyKeysAreExposed } from "./key-refusals.ts";
import { OpenQueries, type QueryParams, type SentQuery } from "./open-queries.ts";
import type { QueryListener } from "./open-query.ts";
import { QueryAnswers } from "./query-answers.ts";
import type { QueryMessage, QueryResponse } from "./query-messages.ts";
import { ReceivedQueries } from "./received-queries.ts";

export interface QueriesDeps extends KeyAnswersDeps {
  tags(): Tags;
  /** Called when this node has lost its name to another node. */
  shutdown(): void;
}

/**
 * Connects the modules for queries: received queries and their answers, sent queries, keys and name votes.
 *
 * A member that has restarted with a snapshot ignores queries whose Lamport time is not newer than the snapshot's. So
 * if the asker has missed earlier queries, that member may not respond until the asker's next push/pull.
 */
export class Queries {
  readonly received: ReceivedQueries;
  readonly keys: KeyManager;
  private readonly answers: QueryAnswers;
  private readonly open: OpenQueries;
  private readonly internal: InternalQueries;
  private readonly vote: NameVote;
  private readonly deps: QueriesDeps;

  constructor(deps: QueriesDeps, host: Host) {
    this.deps = deps;
    const { nodeName, queryBufferLength } = deps.options;
    const receiver = {
      self: () => ({ name: nodeName, tags: deps.tags() }),
      acknowledge: (query: QueryMessage) => this.answers.acknowledge(query),
      take: (query: QueryMessage) => this.dispatch(query),
      answerAgain: (query: QueryMessage) => this.answers.answerAgain(query),
      // This node would encrypt a stranger's key query, and members that demand the key would then obey it.
      mayPassOn: (query: QueryMessage) => !isKeyQuery(query.name) || whyKeysAreExposed(deps) === undefined,
    };
    this.received = new ReceivedQueries(queryBufferLength, receiver, host);
    this.answers = new QueryAnswers(deps, (response) => this.receiveResponse(response), host);
    this.open = new OpenQueries({ ...deps, received: this.received }, host);
    this.keys = new KeyManager(deps, this.open, host.logger);
    this.vote = this.createVote(host);
    const keyHandlers = new KeyAnswers(deps, host.logger).handlers();
    const conflict = (query: QueryEvent) => this.vote.answer(query);
    // The ack of a ping is its answer.
    const ping = () => undefined;
    this.internal = new InternalQueries({ ping, conflict, ...keyHandlers }, host.logger);
  }

  ask(name: string, payload: Uint8Array, params: QueryParams, listener: QueryListener): SentQuery {
    return this.open.ask(name, payload, params, listener);
  }

  /** Returns the time limit that a query would have now. Throws as `ask`. */
  check(name: string, payload: Uint8Array, params: QueryParams): number {
    return this.open.prepare(name, payload, params).timeoutMs;
  }

  receiveResponse(response: QueryResponse): void {
    this.open.receive(response);
  }

  /**
   * Starts a vote on which of two nodes keeps this node's name. Does nothing while this node waits for a predecessor
   * with that name to stop.
   */
  voteOnName(): void {
    if (!this.deps.memberlist().names.own.isWaiting) this.vote.begin();
  }

  stop(): void {
    this.keys.stop();
    this.open.stop();
  }

  private dispatch(query: QueryMessage): void {
    const event = this.answers.eventOf(query);
    if (isInternalQuery(query.name)) this.internal.handle(event);
    else this.deps.report(event);
  }

  private createVote(host: Host): NameVote {
    const { deps } = this;
    const node = {
      name: deps.options.nodeName,
      endpoint: () => localEndpoint(deps),
      member: (name: string) => deps.membership.member(name),
      askConflict: (payload: Uint8Array, listener: QueryListener) =>
        void this.ask(`${internalQueryPrefix}conflict`, payload, {}, listener),
      isLatecomer: () => deps.memberlist().names.own.holder !== undefined,
      shutdown: () => deps.shutdown(),
    };
    return new NameVote(node, host.logger);
  }
}
