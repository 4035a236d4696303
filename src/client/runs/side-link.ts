import { untilAborted } from "../../api-helpers/abort.ts";
import { waitAtMost } from "../../host/wait-at-most.ts";
import { type RunRecord, type RunRequest, resultRecord } from "../../rpc/runs.ts";
import { type RpcConnection, retryOnceIfClosed } from "../connection.ts";
import { agentLost, askMember } from "./ask-member.ts";

export type Connect = (signal?: AbortSignal) => Promise<RpcConnection>;

/** A caller that has given up still releases its targets, but waits only this long for each answer. */
const lastWaitMs = 1_000;

/**
 * A run's second connection to the local agent, for requests that are safe to repeat. Unlike the main connection, it is
 * not paused while `onProgress` is slow, and it reconnects after a restart of the agent.
 */
export class SideLink {
  private readonly connect: Connect;
  private readonly givenUp: AbortSignal;
  private readonly closing = new AbortController();
  private connection: Promise<RpcConnection | undefined> | undefined;

  /** `givenUp` fires when the caller aborts the run, or closes the client. */
  constructor(connect: Connect, givenUp: AbortSignal) {
    this.connect = connect;
    this.givenUp = givenUp;
  }

  /** Runs `work`, with one retry after a lost connection. Resolves to undefined if the agent refuses or is silent. */
  use<T>(work: (connection: RpcConnection) => Promise<T>): Promise<T | undefined> {
    const attempt = async () => {
      this.connection ??= this.open();
      const connection = await this.connection;
      return connection && work(connection);
    };
    const answer = retryOnceIfClosed(attempt).catch(() => undefined);
    const waitBriefly = async () => ((await waitAtMost(answer, lastWaitMs, { ref: false })) ? answer : undefined);
    return untilAborted(this.givenUp, () => answer).catch(waitBriefly);
  }

  /** Sends a request of the run to its target, and repeats it once if the connection is lost. Never rejects. */
  async ask(request: RunRequest): Promise<RunRecord> {
    const attempt = () => this.use((connection) => askMember(connection, request));
    const first = await attempt();
    const { code, reason } = agentLost;
    return (first?.Cause?.Code === code ? await attempt() : first) ?? resultRecord("unknown", reason, { code });
  }

  close(): void {
    this.closing.abort();
    void this.connection?.then((connection) => connection?.close());
  }

  private async open(): Promise<RpcConnection | undefined> {
    const connection = await this.connect(this.closing.signal).catch(() => undefined);
    const forget = (): void => {
      if (!this.closing.signal.aborted) this.connection = undefined;
    };
    if (connection === undefined) forget();
    connection?.watch(forget);
    return connection;
  }
}
