/** Decides who may open the channel of a run, to start scripts or to read their records and output. */

import type { Endpoint } from "../../base/address.ts";
import { isLoopback } from "../../host/network/advertised-address.ts";
import { countsAsOwner, findSocketUser } from "../../host/network/socket-user.ts";
import type { Channel } from "../../memberlist/channels/channel.ts";
import type { Serf } from "../../serf/serf.ts";
import type { AgentConfig } from "../config/config.ts";

/** The result is a promise if the opener's user must be looked up. That promise never rejects. */
export function whyNoRuns(
  serf: Serf,
  bound: Endpoint,
  { allowUnencryptedRuns }: AgentConfig,
  { isFromSelf, remote }: Channel,
): string | undefined | Promise<string | undefined> {
  if (serf.demandsKey || allowUnencryptedRuns) return undefined;
  const condition = serf.encrypted ? "when encrypt_verify_incoming is on" : "with an encryption key";
  if (!isLoopback(bound.address) || remote === undefined)
    return `this agent accepts runs only ${condition}, when bound to loopback, or with -allow-unencrypted-runs`;
  if (isFromSelf) return undefined;
  // Every local user can start an agent of their own, and join this one.
  const refusal = `this agent accepts runs from another user's agent only ${condition}, or with -allow-unencrypted-runs`;
  return findSocketUser(remote, bound).then(
    (user) => (countsAsOwner(user) ? undefined : refusal),
    () => refusal,
  );
}
