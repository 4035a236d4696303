/** Keeps maintenance over a restart, as a file in the data directory. It lasts if `tags_file` is added or removed. */

import { join, resolve } from "node:path";
import * as v from "valibot";
import { SerfError } from "../../base/errors.ts";
import type { AgentConfig } from "../config/config.ts";
import { readStateFile, writeStateFile } from "./state-file.ts";

type Places = Pick<AgentConfig, "dataDir" | "tagsFile">;

const fileName = "maintenance";
const maintenanceFile = {
  what: "maintenance file",
  /** `tags_file` names the file that has the reason too. */
  schema: v.object({ version: v.literal(1), reason: v.string(), tags_file: v.optional(v.string()) }),
  hint: "Delete the file to start without maintenance.",
};

/** Returns the reason, or undefined if there is none that the tags file could lack. Throws STATE_FILE_FAILED. */
export function readMaintenance({ dataDir, tagsFile }: Places): string | undefined {
  const saved = readStateFile(join(dataDir, fileName), maintenanceFile);
  // An operator, or serf-ts 0.3.0 after a rollback, may have ended maintenance in the tags file alone.
  return tagsFile !== "" && saved?.tags_file === resolve(tagsFile) ? undefined : saved?.reason;
}

/** Without a reason, removes the file. Throws STATE_FILE_FAILED. */
export function saveMaintenance(places: Places, reason: string | undefined): void {
  const problem = write(places, reason);
  if (problem !== undefined)
    throw new SerfError("STATE_FILE_FAILED", `Failed to write the maintenance file: ${problem}`);
}

/** Makes the file agree with the tags file, which others may have changed. A failure loses only this copy. */
export function copyMaintenance(places: Places, reason: string | undefined): void {
  if (places.dataDir !== "" && places.tagsFile !== "") write(places, reason);
}

function write({ dataDir, tagsFile }: Places, reason: string | undefined): string | undefined {
  const content = { version: 1, reason, ...(tagsFile !== "" && { tags_file: resolve(tagsFile) }) };
  return writeStateFile(join(dataDir, fileName), reason === undefined ? undefined : content);
}
