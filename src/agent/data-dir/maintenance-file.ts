/** Keeps the node's maintenance in the data directory across restarts, even if `tags_file` is added or removed. */

import { join, resolve } from "node:path";
import * as v from "valibot";
import { SerfError } from "../../base/errors.ts";
import type { AgentConfig } from "../config/config.ts";
import { readStateFile, writeStateFile } from "./state-file.ts";

type StatePaths = Pick<AgentConfig, "dataDir" | "tagsFile">;

const fileName = "maintenance";
const maintenanceFile = {
  what: "maintenance file",
  /** `tags_file` is the path of the tags file, if the reason for the maintenance is also saved there. */
  schema: v.object({ version: v.literal(1), reason: v.string(), tags_file: v.optional(v.string()) }),
  hint: "Delete the file to start without maintenance.",
};

/**
 * Returns the saved reason for the maintenance. Returns undefined if there is none, or if this file is only a copy of
 * the reason in the current tags file. Throws STATE_FILE_FAILED.
 */
export function readMaintenance({ dataDir, tagsFile }: StatePaths): string | undefined {
  const saved = readStateFile(join(dataDir, fileName), maintenanceFile);
  // The tags file overrides the maintenance file. An operator may have ended the maintenance in the tags file alone.
  return tagsFile !== "" && saved?.tags_file === resolve(tagsFile) ? undefined : saved?.reason;
}

/** Without a reason, removes the file. Throws STATE_FILE_FAILED. */
export function saveMaintenance(places: StatePaths, reason: string | undefined): void {
  const problem = write(places, reason);
  if (problem !== undefined)
    throw new SerfError("STATE_FILE_FAILED", `Failed to write the maintenance file: ${problem}`);
}

/**
 * Copies the reason for the maintenance to the maintenance file from the tags file, which an operator may have edited.
 * Errors are ignored, because the tags file still has the reason.
 */
export function copyMaintenance(places: StatePaths, reason: string | undefined): void {
  if (places.dataDir !== "" && places.tagsFile !== "") write(places, reason);
}

function write({ dataDir, tagsFile }: StatePaths, reason: string | undefined): string | undefined {
  const content = { version: 1, reason, ...(tagsFile !== "" && { tags_file: resolve(tagsFile) }) };
  return writeStateFile(join(dataDir, fileName), reason === undefined ? undefined : content);
}
