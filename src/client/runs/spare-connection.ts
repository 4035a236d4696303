import { untilAborted } from "../../api-helpers/abort.ts";
import { emptyBytes } from "../../base/bytes.ts";
import type { RpcConnection } from "../connection.ts";

const idleMsMax = 10_000;
/** After this time, the caller opens a new connection, to which the client's own time limit applies. */
const answerMsMax = 1_000;

/**
 * Keeps one idle connection for a caller that returns soon. The agent looks up the user of each new TCP client among all
 * sockets of its machine, which on a load balancer costs more than a short request.
 */
export class SpareConnection {
  private connection: RpcConnection | undefined;
  private timer: NodeJS.Timeout | undefined;

  /** Resolves to the idle connection, if it still works. The caller must close it, or pass it to `keep`. */
  async take(signal: AbortSignal): Promise<RpcConnection | undefined> {
    const connection = this.release();
    if (connection === undefined) return undefined;
    try {
      // The agent may be frozen, or may have restarted while the program was too busy to notice.
      const ask = () => connection.call("run-payload", { Append: false, Payload: emptyBytes });
      await untilAborted(AbortSignal.any([signal, AbortSignal.timeout(answerMsMax)]), ask);
      return connection;
    } catch {
      connection.close();
      return undefined;
    }
  }

  keep(connection: RpcConnection): void {
    this.close();
    this.connection = connection;
    this.timer = setTimeout(() => this.close(), idleMsMax).unref();
  }

  close(): void {
    this.release()?.close();
  }

  private release(): RpcConnection | undefined {
    const { connection } = this;
    this.connection = undefined;
    clearTimeout(this.timer);
    return connection;
  }
}
