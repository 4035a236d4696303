/** Saves the instances of attached programs, so that the agent has them at once after a restart. */

import { join } from "node:path";
import * as v from "valibot";
import type { AnnouncedInstance } from "../../base/cluster/service-instance.ts";
import { readList } from "../../services/instance-list.ts";
import { readStateFile, writeStateFile } from "./state-file.ts";

const fileName = "programs";
const file = {
  what: "list of programs",
  schema: v.object({ version: v.literal(1), instances: v.unknown() }),
  hint: "",
};

/** A damaged file counts as empty, because attached programs report their instances again soon after a restart. */
export function readPrograms(dataDir: string): readonly AnnouncedInstance[] {
  try {
    const read = readList(dataDir === "" ? [] : readStateFile(join(dataDir, fileName), file)?.instances);
    return "value" in read ? read.value : [];
  } catch {
    return [];
  }
}

/** Returns the problem if it fails. */
export function savePrograms(dataDir: string, instances: readonly AnnouncedInstance[]): string | undefined {
  if (dataDir === "") return undefined;
  return writeStateFile(join(dataDir, fileName), instances.length > 0 ? { version: 1, instances } : undefined);
}
