import { type Endpoint, formatEndpoint } from "../base/address.ts";
import type { Metrics } from "../base/host.ts";
import type { RateLimitedLog } from "../base/limits/rate-limited-log.ts";
import type { Rejected } from "../base/rejected.ts";

/** Counts rejected packets and streams by reason, and logs one line a minute for each reason and IP address. */
export class RejectionLog {
  private readonly log: RateLimitedLog;
  private readonly metrics: Metrics;

  constructor(log: RateLimitedLog, metrics: Metrics) {
    this.log = log;
    this.metrics = metrics;
  }

  recordPacket(from: Endpoint, problem: Rejected): void {
    this.record(from, problem, packetText(problem));
  }

  recordStream(from: Endpoint, problem: Rejected): void {
    const isPlain = problem.reason === "not-encrypted";
    this.record(from, problem, isPlain ? "rejected an unencrypted connection" : `failed to receive: ${problem.detail}`);
  }

  /** Counts and logs a message that was dropped because the inbox was full. */
  recordOverflow(from: Endpoint, kind: string): void {
    this.metrics.increment("memberlist.inbox.dropped");
    const text = `handler queue full, dropping message (${kind}) from=${formatEndpoint(from)}`;
    this.log.log("WARN", "inbox overflow", `memberlist: ${text}`);
  }

  private record(from: Endpoint, problem: Rejected, text: string): void {
    this.metrics.increment(`memberlist.rejected.${problem.reason}`);
    const level = problem.reason === "bad-checksum" ? "WARN" : "ERR";
    this.log.log(level, `${from.address} ${problem.reason}`, `memberlist: ${text} from=${formatEndpoint(from)}`);
  }
}

function packetText({ reason, detail }: Rejected): string {
  switch (reason) {
    case "undecryptable":
    case "not-encrypted":
      return `Decrypt packet failed: ${detail}`;
    case "bad-checksum":
      return `Got invalid checksum for UDP packet: ${detail}`;
    case "wrong-label":
      return `discarding packet with unacceptable label: ${detail}`;
    default:
      return `Failed to decode packet: ${detail}`;
  }
}
