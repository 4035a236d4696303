/** `serf init -config-dir`: writes the configuration of an agent that the user starts. */

import { statSync } from "node:fs";
import { join, resolve } from "node:path";
import { shellQuote } from "../../../base/text/shell-quote.ts";
import { makePrivateDirectory } from "../../../host/files/replace-file.ts";
import { ConfigFolder } from "../config-folder.ts";
import { SetupError } from "../progress.ts";
import { runOrFail } from "../server.ts";
import type { Setup } from "../setup.ts";
import { type AgentFlags, planEdits, readInvitation, refuseKeyChange } from "./init-edits.ts";

export async function initFolder(setup: Setup, given: string, flags: AgentFlags, invitePath: string): Promise<void> {
  const { server, progress } = setup;
  const folder = resolve(given);
  // The unit's agent could not read the file that this function writes.
  if (folder === server.path("/etc/serf") && server.hasProgram("systemctl"))
    throw new SetupError(`${folder} is the folder of the unit serf-ts.`, "Repeat the command without -config-dir.");
  expectOwnFolder(folder);
  const invitation = await readInvitation(setup, invitePath);
  const config = new ConfigFolder(folder);
  const wanted = planEdits(config, flags, invitation, join(folder, "data"));
  // `serf validate` loads the plugins in these folders, and would run another user's code as this user.
  for (const other of [wanted.dataDir ?? config.options.dataDir, config.options.pluginDir]) expectOwnFolder(other);
  refuseKeyChange(config.options, wanted.encryptKey);
  const edits = config.keepEffectiveEdits(wanted);

  makePrivateDirectory(folder);
  await config.checkDraft(edits, (files) => runOrFail(server, ["serf", "validate", ...files]));
  await config.save(edits);
  progress.printResult(
    `Wrote ${config.path}. Start the agent, or restart it if it runs:`,
    `  serf agent ${shellQuote(`-config-dir=${folder}`)}`,
  );
}

function expectOwnFolder(folder: string): void {
  const owner = folder === "" ? undefined : statSync(folder, { throwIfNoEntry: false })?.uid;
  const user = process.geteuid?.();
  if (owner !== undefined && user !== undefined && owner !== user)
    throw new SetupError(
      `${folder} belongs to another user.`,
      "Run the command as that user, or choose another folder.",
    );
}
