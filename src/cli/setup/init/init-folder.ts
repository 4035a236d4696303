/** `serf init -config-dir`: writes the configuration of an agent that the user starts. */

import { statSync } from "node:fs";
import { join, resolve } from "node:path";
import { shellQuote } from "../../../base/text/shell-quote.ts";
import { makePrivateDirectory } from "../../../host/files/replace-file.ts";
import { ConfigFolder, listConfigFiles } from "../config-folder.ts";
import { SetupError } from "../progress.ts";
import { expectNoOtherUser, expectOwnLinks } from "../rights.ts";
import { runOrFail } from "../server.ts";
import type { Setup } from "../setup.ts";
import { type AgentFlags, planEdits, readInvitation } from "./init-edits.ts";
import { readStoredState } from "./stored-state.ts";

export async function initFolder(setup: Setup, given: string, flags: AgentFlags, invitePath: string): Promise<void> {
  const { server, progress } = setup;
  const folder = resolve(given);
  // The unit's agent could not read the file that this function writes.
  if (folder === server.path("/etc/serf") && server.hasProgram("systemctl"))
    throw new SetupError(`${folder} is the folder of the unit serf-ts.`, "Repeat the command without -config-dir.");
  expectOwnFolder(folder);
  for (const path of listConfigFiles(folder)) expectNoOtherUser(path);
  if (invitePath !== "" && invitePath !== "-") expectOwnLinks(invitePath);
  const invitation = await readInvitation(setup, invitePath);
  const config = new ConfigFolder(folder);
  const { dataDir, pluginDir, keyringFile, snapshotPath, tagsFile } = config.options;
  const stateFolder = join(folder, "data");
  // `serf validate` loads the plugins in these folders, and would run another user's code as this user.
  for (const other of [dataDir || stateFolder, pluginDir].filter(Boolean)) expectOwnFolder(other);
  for (const path of [keyringFile, snapshotPath, tagsFile].filter(Boolean)) expectNoOtherUser(path);
  const wanted = planEdits(config, readStoredState(config.options), { flags, invitation }, stateFolder);
  const edits = config.keepEffectiveEdits(wanted);

  makePrivateDirectory(folder);
  // In a folder such as /tmp, another user may have created it in the meantime.
  expectOwnFolder(folder);
  await config.checkDraft(edits, (files) => runOrFail(server, ["serf", "validate", ...files]));
  await config.save(edits);
  progress.printResult(
    `${config.path}: ${config.describeEdits(edits) ?? "no setting has changed"}.`,
    "Start the agent, or restart it if it runs:",
    `  serf agent ${shellQuote(`-config-dir=${folder}`)}`,
  );
}

function expectOwnFolder(folder: string): void {
  const owner = statSync(folder, { throwIfNoEntry: false })?.uid;
  const user = process.geteuid?.();
  if (owner !== undefined && user !== undefined && owner !== user)
    throw new SetupError(
      `${folder} belongs to another user.`,
      "Run the command as that user, or choose another folder.",
    );
  expectNoOtherUser(folder);
}
