import { Buffer } from "node:buffer";
import { runPayloadBytesMax } from "../../rpc/runs.ts";
import type { AgentRuns, RunOrder } from "../runs/run-caller.ts";
import type { ClientStream, RecordSink } from "./streams.ts";

/** The payload for the runs of one client. The client sends it in parts, and only once for all targets. */
export class RunPayload {
  private parts: Uint8Array[] = [];
  private length = 0;

  get isTooLarge(): boolean {
    return this.length > runPayloadBytesMax;
  }

  write(part: Uint8Array, append: boolean): void {
    this.length = (append ? this.length : 0) + part.length;
    if (!append || this.isTooLarge) this.parts = [];
    if (part.length > 0) this.parts.push(Buffer.from(part));
  }

  bytes(): Uint8Array {
    if (this.parts.length !== 1) this.parts = [Buffer.concat(this.parts)];
    return this.parts[0]!;
  }
}

/**
 * Streams the records of a run. No record is dropped: a slow client pauses the target's output, and then its script.
 * Returns undefined if the result was sent at once.
 */
export function streamRun(
  runs: AgentRuns,
  order: RunOrder,
  sink: RecordSink,
  ended: () => void,
): ClientStream | undefined {
  const call = runs.call(order, (record) => {
    sink.sendRecord(record);
    if (record.Type === "result") ended();
    else if (sink.blocked) call?.pause();
  });
  return call && { flush: () => call.resume(), stop: () => call.abort("the client has left") };
}
