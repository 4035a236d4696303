import type { Timer } from "../../base/host.ts";
import { sealStreamMessage } from "../../wire/stream-envelope.ts";
import type { Deps } from "../deps.ts";

/**
 * A message of this size counts as large. It holds the state of about 2,000 members, and takes a few milliseconds to
 * encode and a few more to compress.
 */
const largeBytes = 256 * 1024;

/**
 * Seals (compresses and encrypts) a stream message, and passes the bytes to `sealed`. A large message is sealed in a
 * later turn of the event loop, so that the node can read packets first. The returned timer then cancels the sealing.
 */
export function sealInTurn(
  { envelopes, timers }: Deps,
  message: Uint8Array,
  sealed: (bytes: Uint8Array) => void,
): Timer | undefined {
  const seal = () => sealed(sealStreamMessage(message, envelopes.sealing()));
  if (message.length >= largeBytes) return timers.after(0, seal);
  seal();
  return undefined;
}
