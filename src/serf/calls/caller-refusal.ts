import type { Channel } from "../../memberlist/channels/channel.ts";
import type { Serf } from "../serf.ts";

/** Returns the reason if this node serves no calls and streams to the opener of the channel. */
export function whyCallerIsRefused(serf: Serf, channel: Channel): string | undefined {
  if (serf.options.allowUnencryptedCalls || !serf.mayBeStranger(channel)) return undefined;
  const remedy = serf.encrypted ? "Turn on its verifyIncoming" : "Give all members a key in memberlist.keys";
  return `without encryption, the member serves only its own machine. ${remedy}, or set its option allowUnencryptedCalls`;
}
