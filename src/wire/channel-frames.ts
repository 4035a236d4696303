/**
 * The frames of a channel. A frame has a head of 8 bytes, a body, and a tag of 16 bytes if it is encrypted. The head
 * holds the kind (1 byte, plus 128 if encrypted), the length of the body (3 bytes) and a credit (4 bytes).
 *
 * Each direction of each channel has its own key, derived from the cluster's key and a random salt from each end. The
 * nonce is the number of the frame. So a frame can be decrypted only at its own position in its own channel and
 * direction: it cannot be replayed, reflected or reordered.
 */

import { concatBytes, readUint32, transientBytes, utf8Encode, viewBytes, writeUint32 } from "../base/bytes.ts";
import { isRejected, type Rejected, rejected } from "../base/rejected.ts";
import { ByteQueue } from "./byte-queue.ts";
import { SequenceCipher, tagBytes } from "./cipher.ts";
import type { Label } from "./label.ts";
import type { Opening } from "./packet-envelope.ts";

/** A frame's kind is sent as its index in this list. docs/dev/PROTOCOL.md explains each kind. */
export const frameKinds = [
  "open",
  "accept",
  "no-service",
  "busy",
  "abort",
  "part",
  "message",
  "end",
  "credit",
] as const;
export type FrameKind = (typeof frameKinds)[number];

export interface Frame {
  readonly kind: FrameKind;
  /**
   * For flow control: how many received bytes the sender of this frame has consumed after sending its previous frame.
   * The other end may send that many more.
   */
  readonly credit: number;
  readonly body: Uint8Array;
}

export const frameBodyBytesMax = 64 * 1024;
/** The length of the random salt that each end of a channel contributes to the channel's keys. */
export const saltBytes = 16;
/** To accept a ping's request for a channel, a node sends an ack whose payload is this byte and the node's salt. */
export const channelAckMark = 2;

const headBytes = 8;
const encryptedFlag = 128;

/**
 * Writes and reads the frames at one end of a channel. The cluster's keys are passed with each frame, because they can
 * change while the channel is open.
 */
export class FrameCodec {
  private readonly outgoing: SequenceCipher;
  private readonly incoming: SequenceCipher;
  private readonly queue = new ByteQueue({ reusesMemory: true });
  private sentCount = 0;
  private receivedCount = 0;

  constructor(role: "opener" | "acceptor", openerSalt: Uint8Array, acceptorSalt: Uint8Array, label: Label) {
    const cipherOf = (sender: string) =>
      new SequenceCipher(concatBytes(utf8Encode(`serf-ts channel ${sender}`), openerSalt, acceptorSalt, label.name));
    this.outgoing = cipherOf(role);
    this.incoming = cipherOf(role === "opener" ? "acceptor" : "opener");
  }

  /** Encodes a frame as chunks to send in order. No chunk shares memory with `body`. Encrypts if `key` is given. */
  seal({ kind, credit, body }: Frame, key: Uint8Array | undefined): readonly Uint8Array[] {
    const head = transientBytes(headBytes);
    writeUint32(head, 0, body.length);
    head[0] = frameKinds.indexOf(kind) + (key === undefined ? 0 : encryptedFlag);
    writeUint32(head, 4, credit);
    const number = this.sentCount++;
    return key === undefined ? [concatBytes(head, body)] : [head, ...this.outgoing.seal(number, head, body, key)];
  }

  /** Adds received bytes. The codec owns the chunk after the call, so the caller must not change it. */
  push(chunk: Uint8Array): void {
    this.queue.push(chunk);
  }

  /**
   * Returns the next frame, or undefined if it has not fully arrived. The frame's body is a copy, so the caller can
   * keep it. Do not call this again after it has returned a rejection.
   */
  next({ keys, verifyIncoming }: Opening): Frame | Rejected | undefined {
    const { bytes, start, length } = this.queue;
    if (length < headBytes) return undefined;
    const isEncrypted = bytes[start]! >= encryptedFlag;
    const kind = frameKinds[bytes[start]! % encryptedFlag];
    const bodyBytes = readUint32(bytes, start) & 0xff_ffff;
    if (kind === undefined) return rejected("unknown-kind", `frame type ${bytes[start]} on a channel`);
    if (bodyBytes > frameBodyBytesMax) return rejected("too-large", `a frame of ${bodyBytes} bytes`);
    if (!isEncrypted && keys.length > 0 && verifyIncoming) return rejected("not-encrypted", "a frame is not encrypted");
    const frameBytes = headBytes + bodyBytes + (isEncrypted ? tagBytes : 0);
    if (length < frameBytes) return undefined;
    const frame = this.queue.take(frameBytes);
    const head = viewBytes(frame, 0, headBytes);
    const rest = viewBytes(frame, headBytes, frameBytes);
    const number = this.receivedCount++;
    const body = isEncrypted ? this.incoming.open(number, head, rest, keys) : rest.slice();
    return isRejected(body) ? body : { kind, credit: readUint32(head, 4), body };
  }
}
