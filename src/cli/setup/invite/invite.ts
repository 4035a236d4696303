/** Asks a running agent for all that a new machine needs to join its cluster. */

import { formatEndpoint } from "../../../base/address.ts";
import { type KeyReport, KeysError } from "../../../base/cluster/key-report.ts";
import { isProgram } from "../../../base/cluster/services.ts";
import type { SerfClient } from "../../../client/client.ts";
import { isLoopback } from "../../../host/network/advertised-address.ts";
import { checkInvitation, type Invitation } from "./invitation.ts";

/** Three seeds are enough for any number of machines. */
const seedsMax = 3;

/** Rejects with a message that says what to do next. */
export async function createInvitation(
  client: Pick<SerfClient, "listKeys" | "members" | "stats">,
): Promise<Invitation> {
  const { agent, join, serf } = await client.stats();
  if (serf?.["encrypted"] !== "true")
    throw new Error(
      'the agent has no encryption key. For a new cluster, run "serf init". For one that runs already, follow "Encrypt a running cluster" in docs/guides/ENCRYPTION.md',
    );
  const machines = (await client.members({ status: "alive" })).filter((member) => !isProgram(member));
  const self = machines.find(({ name }) => name === agent?.["name"]);
  if (self === undefined) throw new Error("the agent is leaving its cluster. Run this command on another machine");
  if (isLoopback(self.address))
    throw new Error(
      `other machines cannot reach the agent at ${self.address}. Move it to this machine's private address first: serf init -bind ADDRESS`,
    );
  const others = machines.filter((member) => member !== self && !isLoopback(member.address));
  const invitation = checkInvitation({
    key: choosePrimaryKey(await client.listKeys().catch(acceptPartialList)),
    seeds: [self, ...others].slice(0, seedsMax).map(formatEndpoint),
    label: join?.["cluster_label"],
    profile: join?.["cluster_profile"],
  });
  if ("problem" in invitation) throw new Error(`the agent's answer cannot be used: ${invitation.problem}`);
  return invitation.value;
}

/** A member that does not answer must not prevent an invitation, because the new machine may be its replacement. */
function acceptPartialList(error: unknown): KeyReport {
  if (error instanceof KeysError && error.report.keys.size > 0) return error.report;
  throw error;
}

/** HashiCorp Serf's agent does not report which key is the primary one, so its cluster must have only one key. */
function choosePrimaryKey({ keys, primaryKeys }: KeyReport): string {
  const candidates = [...(primaryKeys.size > 0 ? primaryKeys : keys).keys()];
  if (candidates.length !== 1)
    throw new Error(
      'the members have several keys, and none is known to be the primary key of all. Finish the change of the key first. "serf keys -list" shows the keys',
    );
  return candidates[0]!;
}
