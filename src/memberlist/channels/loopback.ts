import type { Endpoint } from "../../base/address.ts";
import type { Stream, Timers } from "../../base/host.ts";
import type { ChannelEnd } from "./channel-end.ts";

/** A stream to another end in the same node, which may be unable to reach its own advertised address. */
export function loopbackTo(other: ChannelEnd, remote: Endpoint, timers: Timers): Stream {
  const end = () => void timers.after(0, () => other.ended());
  const write = (bytes: Uint8Array) => void timers.after(0, () => other.received(bytes));
  return { remote, pendingBytes: 0, write, end, destroy: end, stayIdle: () => undefined };
}
