/** Decides which options `serf init` writes. It changes nothing itself. */

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { formerClusterPath, wasInCluster } from "../../../agent/data-dir/former-cluster.ts";
import { instancesFilePath } from "../../../agent/data-dir/instances-file.ts";
import { savedKeyringPath } from "../../../agent/data-dir/saved-keyring.ts";
import type { AgentOptions } from "../../../agent/options/agent-options.ts";
import { shellQuote } from "../../../base/text/shell-quote.ts";
import type { ConfigFolder, Edits } from "../config-folder.ts";
import { type Invitation, invitationBytesMax, looksLikeInvitation, parseInvitation } from "../invite/invitation.ts";
import { SetupError } from "../progress.ts";
import { readInput, type Setup } from "../setup.ts";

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

/** An agent without a configured key still encrypts with the keys that `serf keys` has saved in its data directory. */
export function hasKey({ encryptKey, keyringFile, dataDir }: AgentOptions): boolean {
  return encryptKey !== "" || keyringFile !== "" || (dataDir !== "" && existsSync(savedKeyringPath(dataDir)));
}

/** Returns the edits from the invitation and the flags. An agent without a key also gets one, and a place for its state. */
export function planEdits(
  config: ConfigFolder,
  flags: AgentFlags,
  invitation: Invitation | undefined,
  stateFolder: string,
): Edits {
  const forNewAgent: Edits = {
    encryptKey: randomBytes(32).toString("base64"),
    // Without a data directory, a restart would undo a change of the key.
    ...(!config.isSet("dataDir") && { dataDir: stateFolder }),
    ...(!config.isSet("snapshotPath") && { snapshotPath: join(config.options.dataDir || stateFolder, "snapshot") }),
    ...(!config.isSet("rejoinAfterLeave") && { rejoinAfterLeave: true }),
  };
  const fromInvitation: Edits | undefined = invitation && {
    encryptKey: invitation.key,
    retryJoin: invitation.seeds,
    label: invitation.label,
    profile: invitation.profile,
  };
  return { ...(!hasKey(config.options) && forNewAgent), ...fromInvitation, ...flags };
}

/**
 * Throws if `key` is another key for an agent that is in use. That agent would lose its cluster, and the programs
 * under it could no longer connect.
 */
export function refuseKeyChange(options: AgentOptions, key: string | undefined, hasOtherMachines = false): void {
  const { dataDir, encryptKey, snapshotPath } = options;
  if (key === undefined || key === encryptKey) return;
  const isMember = hasOtherMachines || wasInCluster(dataDir);
  if (!isMember && (dataDir === "" || !existsSync(instancesFilePath(dataDir)))) return;
  // Only these files tie the agent to its cluster. Its plugins and the login for the registry stay.
  const inDataDir = dataDir === "" ? [] : [formerClusterPath, instancesFilePath, savedKeyringPath];
  const paths = [...inDataDir.map((pathIn) => pathIn(dataDir)), snapshotPath].filter(Boolean);
  const change = hasKey(options) ? "another encryption key" : "an encryption key";
  throw new SetupError(
    `the agent would get ${change}, but it ${isMember ? "has been in a cluster" : "has services"}.`,
    "To encrypt a cluster that runs, or to change its key, follow docs/guides/ENCRYPTION.md.",
    "To start afresh instead, stop the agent, and let it forget its members, keys and versions. Then repeat the command:",
    `  rm -f ${paths.map(shellQuote).join(" ")}`,
  );
}
