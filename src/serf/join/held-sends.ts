import { messageOf, SerfError } from "../../base/errors.ts";
import type { Host } from "../../base/host.ts";
import { notJoinedText } from "../../base/join-state.ts";
import type { KeyOperation, KeyReport } from "../../base/key-report.ts";
import { RateLimitedLog } from "../../base/rate-limited-log.ts";
import type { SerfDeps } from "../deps.ts";
import type { UserEvents } from "../events/user-events.ts";
import type { LeaveIntents } from "../members/leave-intents.ts";
import { openQueriesMax, type QueryParams, type SentQuery } from "../queries/open-queries.ts";
import type { QueryListener } from "../queries/open-query.ts";
import type { Queries } from "../queries/queries.ts";
import type { Joining } from "./joining.ts";

export interface HeldSendsDeps extends SerfDeps {
  readonly events: UserEvents;
  readonly queries: Queries;
  readonly leaveIntents: LeaveIntents;
  joining(): Joining;
  /** False once the node leaves or shuts down. */
  isStaying(): boolean;
}

type Done = (error?: SerfError) => void;

/**
 * Sends the application's messages for all members. During the first join they wait for it, and the caller learns if
 * the node is still alone. The methods are those of `Serf`.
 */
export class HeldSends {
  private readonly deps: HeldSendsDeps;
  private readonly warnings: RateLimitedLog;

  constructor(deps: HeldSendsDeps, host: Host) {
    this.deps = deps;
    this.warnings = RateLimitedLog.perMinute(host);
  }

  userEvent(name: string, payload: Uint8Array, coalesce: boolean, done: Done): void {
    const { events, joining, options } = this.deps;
    if (!joining().hasJoined) events.check(name, payload, coalesce);
    this.checkRoom("TOO_MANY_USER_EVENTS", options.eventsWaitingMax);
    this.hold(done, () => {
      const { refusal } = joining();
      if (refusal !== undefined) return done(refusal);
      this.warnIfAlone("a user event");
      events.send(name, payload, coalesce, done);
    });
  }

  /** The time limit of a query that has waited begins when it is sent. */
  query(name: string, payload: Uint8Array, params: QueryParams, listener: QueryListener): SentQuery {
    const { joining, queries } = this.deps;
    const send = (): SentQuery => {
      this.warnIfAlone("a query");
      return queries.ask(name, payload, params, listener);
    };
    if (joining().heldCount === undefined) return send();
    this.checkRoom("TOO_MANY_QUERIES", openQueriesMax);
    let isHeld = true;
    const stop = (error?: SerfError): void => {
      if (!isHeld) return;
      isHeld = false;
      if (error !== undefined) this.warnings.log("WARN", "failed", `serf: failed to send a query: ${messageOf(error)}`);
      listener.ended?.("stopped");
    };
    const query = { timeoutMs: queries.check(name, payload, params), stop: () => stop() };
    this.hold(stop, () => {
      if (isHeld) Object.assign(query, send());
    });
    return query;
  }

  /** A node that is alone still changes its own keys: it may need the new key to join. */
  requestKeys(operation: KeyOperation, key: string, done: (report: KeyReport) => void): void {
    const { joining, queries } = this.deps;
    joining().whenTried(() => {
      const { isLooking, status } = joining();
      const alone = `only this node was changed: it ${notJoinedText(status.lastFailure)}`;
      const problem = isLooking && operation !== "list" ? alone : undefined;
      queries.keys.request(operation, key, (report) => done({ ...report, problem: report.problem ?? problem }));
    });
  }

  forceLeave(name: string, prune: boolean, done: Done): void {
    const { joining, leaveIntents } = this.deps;
    this.hold(done, () => {
      const { refusal } = joining();
      if (refusal !== undefined) return done(refusal);
      this.warnIfAlone("a forced leave");
      leaveIntents.announce(name, prune, done);
    });
  }

  /** If `send` has to wait, its error goes to `failed`. Otherwise it is thrown. */
  private hold(failed: (error: SerfError) => void, send: () => void): void {
    const joining = this.deps.joining();
    const sendLater = (): void => {
      try {
        if (!this.deps.isStaying()) throw new SerfError("NOT_RUNNING", "the node stopped before it had joined");
        send();
      } catch (error) {
        if (!(error instanceof SerfError)) throw error;
        failed(error);
      }
    };
    joining.whenTried(joining.heldCount === undefined ? send : sendLater);
  }

  private checkRoom(code: "TOO_MANY_USER_EVENTS" | "TOO_MANY_QUERIES", max: number): void {
    const { heldCount } = this.deps.joining();
    if (heldCount !== undefined && heldCount >= max)
      throw new SerfError(code, `${max} messages wait for the join already`);
  }

  private warnIfAlone(what: string): void {
    const joining = this.deps.joining();
    if (!joining.isLooking) return;
    this.warnings.log(
      "WARN",
      what,
      `serf: ${what} reached only this node: it ${notJoinedText(joining.status.lastFailure)}`,
    );
  }
}
