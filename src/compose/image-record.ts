/** The file that lists which images the last versions of a service have run on this machine. */

import { readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import * as v from "valibot";
import { describeFileFailure } from "../host/files/file-failure.ts";
import { readJsonFile } from "../host/files/json-file.ts";
import { makePrivateDirectory, writeFileWhole } from "../host/files/replace-file.ts";
import type { CutoverStatus } from "../rpc/cutover.ts";

const imageSchema = v.object({
  /** The image's name in the Compose file. */
  name: v.string(),
  id: v.string(),
  /** REPOSITORY@HASH, by which a registry may give the same image again. */
  digest: v.optional(v.string()),
  /** True if a registry is known to have had the image. */
  isPulled: v.boolean(),
});
const recordSchema = v.object({
  version: v.literal(1),
  /** The version that was started last comes first. */
  kept: v.array(v.object({ version: v.string(), images: v.array(imageSchema) })),
  /** The pulled images of older versions that are not removed yet, because something still uses them. */
  retired: v.array(imageSchema),
});

export type RecordedImage = v.InferOutput<typeof imageSchema>;
export type ImageRecord = Omit<v.InferOutput<typeof recordSchema>, "version">;

interface RecordPlace {
  readonly deployStatus: Pick<CutoverStatus, "dataDir">;
  readonly folder: string;
  readonly script: { readonly service: string };
}

/**
 * Returns the path of the service's record. It is in the project's folder if the agent has no `data_dir`, or if the
 * script runs as another user than the agent. Even root must not write there, because the agent could not read the file.
 */
export function recordPathOf({ deployStatus, folder, script }: RecordPlace): string {
  const { dataDir } = deployStatus;
  return join(isOwnFolder(dataDir) ? join(dataDir, "images") : join(folder, ".serf-images"), script.service);
}

/** Returns undefined if the file does not exist. A record that cannot be read is reported, and counts as missing. */
export function readRecord(path: string, report: (problem: string) => void): ImageRecord | undefined {
  try {
    const json = readJsonFile(path);
    const read = v.safeParse(recordSchema, "value" in json ? json.value : undefined);
    if (read.success) return read.output;
    report(`${path} is damaged`);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") report(describeFileFailure(error));
  }
  return undefined;
}

/** Returns the problem if the record cannot be saved. */
export function saveRecord(path: string, { kept, retired }: ImageRecord): string | undefined {
  try {
    makePrivateDirectory(dirname(path));
  } catch (error) {
    return describeFileFailure(error);
  }
  return writeFileWhole(path, `${JSON.stringify({ version: 1, kept, retired }, undefined, 2)}\n`, 0o600);
}

/** Returns the images that the records of the other services keep. */
export function readImagesOfOthers(path: string): RecordedImage[] {
  const others = readdirSync(dirname(path))
    .map((name) => join(dirname(path), name))
    .filter((other) => other !== path);
  return others.flatMap((other) => readRecord(other, () => undefined)?.kept.flatMap(({ images }) => images) ?? []);
}

function isOwnFolder(path: string): boolean {
  try {
    return statSync(path).uid === (process.geteuid?.() ?? 0);
  } catch {
    return false;
  }
}
