/**
 * Reads and writes the small JSON files in the data directory. Their names do not end in ".json", because the directory
 * may also be a configuration directory, where all such files are read as options.
 */

import { chmodSync } from "node:fs";
import { dirname } from "node:path";
import * as v from "valibot";
import { SerfError } from "../../base/errors.ts";
import { describeFileFailure } from "../../host/files/file-failure.ts";
import { readJsonFile } from "../../host/files/json-file.ts";
import { makePrivateDirectory, removeFile, writeFileWhole } from "../../host/files/replace-file.ts";

const privateMode = 0o600;

export interface StateFile<T> {
  /** The name of the file in error messages, such as "saved keyring". */
  readonly what: string;
  readonly schema: v.GenericSchema<unknown, T>;
  /** Advice for the operator if the file is damaged. */
  readonly hint: string;
  /** The size limit, for a file that can be larger than a configuration. */
  readonly bytesMax?: number;
}

/** Returns undefined if the file does not exist. Throws STATE_FILE_FAILED. */
export function readStateFile<T>(path: string, { what, schema, hint, bytesMax }: StateFile<T>): T | undefined {
  const failed = (problem: string, next = hint) =>
    new SerfError("STATE_FILE_FAILED", `Failed to read the ${what}: ${problem}`, { hint: next });
  let json: ReturnType<typeof readJsonFile>;
  try {
    json = readJsonFile(path, bytesMax);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT") return undefined;
    const denied = "Give data_dir and its files to the agent's user, or set another -data-dir.";
    throw failed(describeFileFailure(error), code === "EACCES" ? denied : hint);
  }
  const parsed = v.safeParse(schema, "value" in json ? json.value : undefined);
  if (parsed.success) return parsed.output;
  throw failed(`${path}: ${"problem" in json ? json.problem : `not a ${what} of version 1`}`);
}

/** Without content, removes the file. Returns the problem if it fails. */
export function writeStateFile(path: string, content: object | undefined, mode = privateMode): string | undefined {
  try {
    makePrivateDirectory(dirname(path));
    if (content === undefined) {
      removeFile(path);
      return;
    }
    const problem = writeFileWhole(path, `${JSON.stringify(content, undefined, 2)}\n`, mode);
    // The umask may have removed permissions from `mode`.
    if (problem === undefined && mode !== privateMode) chmodSync(path, mode);
    return problem;
  } catch (error) {
    return describeFileFailure(error);
  }
}
