/** Keeps maintenance over a restart, as a file in the data directory. */

import { join } from "node:path";
import * as v from "valibot";
import { SerfError } from "../../base/errors.ts";
import { describeFileFailure } from "../../host/file-failure.ts";
import { readJsonFile } from "../../host/json-file.ts";
import { makePrivateDirectory, removeFile, writeFileWhole } from "../../host/replace-file.ts";

/** Without ".json", because the directory may also be the one of the configuration. */
const fileName = "maintenance";
const content = v.object({ version: v.literal(1), reason: v.string() });

/** Returns the reason, or undefined if the node was not in maintenance. Throws STATE_FILE_FAILED. */
export function readMaintenance(dataDir: string): string | undefined {
  const path = join(dataDir, fileName);
  let problem: string;
  try {
    const json = readJsonFile(path);
    if ("value" in json && v.is(content, json.value)) return json.value.reason;
    problem = `${path}: ${"problem" in json ? json.problem : "not a maintenance file of version 1"}`;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    problem = describeFileFailure(error);
  }
  throw new SerfError("STATE_FILE_FAILED", `Failed to read the maintenance file: ${problem}`, {
    hint: "Delete the file to start without maintenance.",
  });
}

/** Without a reason, removes the file. Throws STATE_FILE_FAILED. */
export function saveMaintenance(dataDir: string, reason: string | undefined): void {
  const path = join(dataDir, fileName);
  let problem: string | undefined;
  try {
    makePrivateDirectory(dataDir);
    if (reason === undefined) removeFile(path);
    else problem = writeFileWhole(path, `${JSON.stringify({ version: 1, reason })}\n`, 0o600);
  } catch (error) {
    problem = describeFileFailure(error);
  }
  if (problem !== undefined)
    throw new SerfError("STATE_FILE_FAILED", `Failed to write the maintenance file: ${problem}`);
}
