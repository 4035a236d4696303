import { type RunRecord, type RunRequest, resultRecord } from "../../rpc/runs.ts";
import type { RpcConnection } from "../connection.ts";
import { agentLost, askMember } from "./ask-member.ts";

export type Connect = (signal?: AbortSignal) => Promise<RpcConnection>;

/**
 * A run's second connection, for questions that can be asked again. A slow reader of output does not pause it, and it
 * comes back after a restart of the local agent.
 */
export class SideLink {
  private readonly connect: Connect;
  private readonly closing = new AbortController();
  private connection: Promise<RpcConnection | undefined> | undefined;

  constructor(connect: Connect) {
    this.connect = connect;
  }

  /** Resolves to undefined if the agent does not answer, or refuses. */
  async use<T>(work: (connection: RpcConnection) => Promise<T>): Promise<T | undefined> {
    this.connection ??= this.open();
    const connection = await this.connection;
    return connection && work(connection).catch(() => undefined);
  }

  async ask(request: RunRequest): Promise<RunRecord> {
    return (await this.use((connection) => askMember(connection, request))) ?? resultRecord("unknown", agentLost);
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
