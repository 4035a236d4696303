/**
 * The frames of a channel. A frame has a head of 8 bytes, a body, and a tag of 16 bytes if it is encrypted. The head
 * holds the kind (1 byte, plus 128 if encrypted), the length of the body (3 bytes) and a credit (4 bytes).
 *
 * Each direction of each channel has its own key, derived from the cluster's key and a random value of each end. The
 * nonce is the number of the frame. So a frame opens in one place only: it cannot be replayed, reflected or reordered.
 */

import { concatBytes, readUint32, transientBytes, utf8Encode, viewBytes, writeUint32 } from "../base/bytes.ts";
import { isRejected, type Rejected, rejected } from "../base/rejected.ts";
import { ByteQueue } from "./byte-queue.ts";
import { SequenceCipher, tagBytes } from "./cipher.ts";
import type { Label } from "./label.ts";
import type { Opening } from "./packet-envelope.ts";

/** The wire value is the index. docs/dev/PROTOCOL.md has the meanings. */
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
  /** The part of the receiver's window that the sender has freed since its last frame. */
  readonly credit: number;
  readonly body: Uint8Array;
}

export const frameBodyBytesMax = 64 * 1024;
/** The length of the random value of each end. */
export const saltBytes = 16;
/** The first byte in the payload of an ack that agrees to a channel. The acceptor's random value follows. */
export const channelAckMark = 2;

const headBytes = 8;
const encryptedFlag = 128;

/** Writes and reads the frames of one end. Keys are passed with each frame, because they change while it is open. */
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

  /** Returns the frame in parts, none of which shares memory with the body. Without `key`, it is plain text. */
  seal({ kind, credit, body }: Frame, key: Uint8Array | undefined): readonly Uint8Array[] {
    const head = transientBytes(headBytes);
    writeUint32(head, 0, body.length);
    head[0] = frameKinds.indexOf(kind) + (key === undefined ? 0 : encryptedFlag);
    writeUint32(head, 4, credit);
    const number = this.sentCount++;
    return key === undefined ? [concatBytes(head, body)] : [head, ...this.outgoing.seal(number, head, body, key)];
  }

  /** Adds received bytes, and owns them from now on. */
  push(chunk: Uint8Array): void {
    this.queue.push(chunk);
  }

  /** Returns the next frame, or undefined if bytes are missing. Its body shares no memory. Stop after a rejection. */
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
