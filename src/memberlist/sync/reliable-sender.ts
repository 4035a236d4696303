import type { Endpoint } from "../../base/address.ts";
import { SerfError } from "../../base/errors.ts";
import { encodeStreamUserMessage } from "../../wire/stream-envelope.ts";
import type { Deps } from "../deps.ts";
import { StreamConversation } from "./stream-client.ts";

/** Called once: without an error when the peer has read the message, otherwise with SEND_FAILED or NOT_RUNNING. */
export type SendDone = (error?: SerfError) => void;

/** Sends messages of the layer above, each over its own stream. */
export class ReliableSender {
  private readonly deps: Deps;
  private readonly running = new Map<StreamConversation, SendDone>();

  constructor(deps: Deps) {
    this.deps = deps;
  }

  /** `done` is called once, never synchronously: when the peer has read the message and closed, or with SEND_FAILED. */
  send({ address, port }: Endpoint, message: Uint8Array, done: SendDone): void {
    // Encoded now, because the caller can reuse its buffer before the stream is open.
    const encoded = encodeStreamUserMessage(message);
    const conversation = new StreamConversation(this.deps, {
      to: { address, port },
      compose: () => encoded,
      answered: false,
      limitMs: this.deps.options.streamTimeoutMs,
      done: (outcome) => {
        this.running.delete(conversation);
        done(outcome.kind === "failed" ? new SerfError("SEND_FAILED", outcome.reason) : undefined);
      },
    });
    this.running.set(conversation, done);
  }

  stop(): void {
    const interrupted = [...this.running];
    this.running.clear();
    for (const [conversation, done] of interrupted) {
      conversation.abandon();
      done(new SerfError("NOT_RUNNING", "shut down while sending"));
    }
  }
}
