import type { Timer } from "../../base/host.ts";
import { sealStreamMessage } from "../../wire/stream-envelope.ts";
import type { Deps } from "../deps.ts";

/** The state of about 2,000 members. To compose it takes a few milliseconds, and to compress it as many. */
const largeBytes = 256 * 1024;

/** Seals a message that was just composed. Before a large one, the node reads its packets. The timer cancels that. */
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
