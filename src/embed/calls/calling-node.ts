import { completed } from "../../async/completed.ts";
import type { Payload } from "../../async/payload.ts";
import type { Logger, Timers } from "../../base/host.ts";
import type { Serf } from "../../serf/serf.ts";
import { NodeEmitter } from "../node-emitter.ts";
import { Calls } from "./calls.ts";
import type { CallHandler, CallOptions, MemberStream, StreamHandler } from "./types.ts";

/** The methods with which an embedded node or an agent talks to one member, over TCP on the gossip port. */
export abstract class CallingNode extends NodeEmitter {
  protected abstract readonly serf: Serf;
  protected readonly logger: Logger;
  private readonly callTimers: Timers;
  /** Created at the first use. */
  private usedCalls: Calls | undefined;

  constructor(logger: Logger, timers: Timers) {
    super();
    this.logger = logger;
    this.callTimers = timers;
  }

  /**
   * Answers calls with this name with the result of `handler`. Returns a function that removes the handler. Throws
   * INVALID_OPTION if the name already has one.
   */
  serve(name: string, handler: CallHandler): () => void {
    return this.calls.serve(name, handler);
  }

  /**
   * Calls the handler that a member, or this node, serves under `name`, and resolves with its answer. The handler runs
   * at most once. Calls beyond 32 to one member wait their turn, and concurrent calls can arrive in any order.
   *
   * - The handler did not run: rejects with CALL_NOT_SENT, NOT_SUPPORTED, UNKNOWN_MEMBER, CALL_TOO_LARGE, NOT_RUNNING
   *   or INVALID_OPTION.
   * - It ran and failed: rejects with CALL_FAILED.
   * - It may have run: rejects with CALL_RESULT_UNKNOWN, or with the reason of the signal.
   */
  call(member: string, name: string, payload: Uint8Array | string = "", options: CallOptions = {}): Promise<Payload> {
    return this.keepingAlive(this.calls.call(member, name, payload, options));
  }

  /**
   * Passes the streams that members open under this name to `handler`. At most 128 are open at once, for all names.
   * Returns a function that removes the handler. Throws INVALID_OPTION if the name already has one.
   */
  serveStream(name: string, handler: StreamHandler): () => void {
    return this.calls.serveStream(name, handler);
  }

  /**
   * Opens a stream to the handler that a member has under `name`. Like a client's socket, it ends its writing when it
   * has read the member's end. The promise and the stream fail with the codes of `call`.
   */
  openStream(member: string, name: string, options: CallOptions = {}): Promise<MemberStream> {
    return this.keepingAlive(this.calls.openStream(member, name, options));
  }

  /** Leaves the cluster, and then gives running calls time to finish. */
  protected async leaveAndFinishCalls(): Promise<void> {
    await completed((done) => this.serf.leave(done));
    await this.usedCalls?.drain();
  }

  /** Called after the shutdown. */
  protected stopCalls(): void {
    this.usedCalls?.stop();
  }

  /** Keeps the process alive until `work` is done. The sockets of an agent always do. */
  protected keepingAlive<T>(work: Promise<T>): Promise<T> {
    return work;
  }

  private get calls(): Calls {
    const { serf, logger, callTimers: timers } = this;
    this.usedCalls ??= new Calls({ serf, logger, timers, used: () => void this.keepingAlive(Promise.resolve()) });
    return this.usedCalls;
  }
}
