/** Decides which options `serf init` writes. It changes nothing itself. */

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { AgentOptions } from "../../../agent/options/agent-options.ts";
import { isSameEndpoint } from "../../../base/address.ts";
import type { ConfigFolder, Edits } from "../config-folder.ts";
import { type Invitation, invitationBytesMax, looksLikeInvitation, parseInvitation } from "../invite/invitation.ts";
import { SetupError } from "../progress.ts";
import { readInput, type Setup } from "../setup.ts";
import { endpointOf } from "./choose-address.ts";
import { type Membership, refuseCutOff } from "./membership.ts";
import { digestKey } from "./stored-state.ts";

/** The flags that `serf init` shares with the agent. It has only those that the operator has given. */
export type AgentFlags = Partial<
  Pick<AgentOptions, "bind" | "nodeName" | "tags" | "services" | "eventHandlers" | "retryJoin">
>;

/** Resolves to undefined if the operator has not given the flag -invite. */
export async function readInvitation(setup: Setup, path: string): Promise<Invitation | undefined> {
  if (path === "") return undefined;
  // A message about a missing file would quote the secret.
  if (looksLikeInvitation(path))
    throw new SetupError(
      "-invite takes a file, because other users can read the arguments of a command.",
      'Use "-invite -", and paste the invitation.',
    );
  const read = parseInvitation(await readInput(setup, path, { what: "invitation", bytesMax: invitationBytesMax }));
  if ("value" in read) return read.value;
  throw new SetupError(
    `cannot use the invitation: ${read.problem}.`,
    'Run "serf invite" on a machine of the cluster, and copy its whole line.',
  );
}

/**
 * Returns the edits from the invitation and the flags. An agent without a key also gets one, and a place for its state.
 * Throws if the edits would cut the agent off from its cluster.
 */
export function planEdits(
  config: ConfigFolder,
  membership: Membership,
  { flags, invitation }: { readonly flags: AgentFlags; readonly invitation?: Invitation | undefined },
  stateFolder: string,
): Edits {
  const forNewAgent: Edits = {
    encryptKey: randomBytes(32).toString("base64"),
    // Without a data directory, a restart would undo a change of the key.
    ...(!config.isSet("dataDir") && { dataDir: stateFolder }),
    ...(!config.isSet("snapshotPath") && { snapshotPath: join(config.options.dataDir || stateFolder, "snapshot") }),
    ...(!config.isSet("rejoinAfterLeave") && { rejoinAfterLeave: true }),
  };
  const fromInvitation = invitation && planInvitation(config.options, membership, invitation);
  const wanted = { ...(membership.keys.length === 0 && forNewAgent), ...fromInvitation, ...flags };
  refuseCutOff(config.options, membership, wanted);
  return wanted;
}

function planInvitation(options: AgentOptions, membership: Membership, invitation: Invitation): Edits {
  const { key, seeds, label, profile } = invitation;
  // The agent refuses encrypt_key beside a keyring file, which can also have further keys.
  const isInKeyring = options.encryptKey === "" && membership.keys.includes(digestKey(key));
  // An invitation has only the machines that were alive, so a member keeps its own seeds too.
  const kept = membership.wasInCluster ? options.retryJoin : [];
  return {
    ...(!isInKeyring && { encryptKey: key }),
    retryJoin: [...kept, ...seeds.filter((seed) => !kept.some((one) => isSameSeed(one, seed)))],
    ...(label !== undefined && { label }),
    ...(profile !== undefined && { profile }),
  };
}

export function isSameSeed(first: string, second: string): boolean {
  const [a, b] = [endpointOf(first), endpointOf(second)];
  return a !== undefined && b !== undefined && isSameEndpoint(a, b);
}
