/** Keeps registered instances, the maintenance of instances, deployed versions and crashes of programs over a restart. */

import { join } from "node:path";
import * as v from "valibot";
import { messageOf, SerfError } from "../../base/errors.ts";
import { reasonLengthMax } from "../../services/instance-list.ts";
import { readServices } from "../../services/own/declaration.ts";
import { noSources, type Sources, withConfigured, withRegistered } from "../../services/own/sources.ts";
import { readRelease } from "../../services/releases/release.ts";
import type { AgentConfig } from "../config/config.ts";
import { savedUrls, withUrls } from "./saved-urls.ts";
import { readStateFile, writeStateFile } from "./state-file.ts";

const fileName = "instances";
const reason = v.pipe(v.string(), v.maxLength(reasonLengthMax));
const ids = v.array(v.string());
const file = {
  what: "file of instances",
  schema: v.object({
    version: v.literal(1),
    registered: v.array(v.unknown()),
    urls: v.optional(savedUrls),
    maintenance: v.array(v.object({ service: v.string(), id: v.string(), reason })),
    crashed: v.optional(v.array(v.object({ service: v.string(), port: v.number() }))),
    deployed: v.optional(
      v.array(
        v.object({
          service: v.string(),
          version: v.string(),
          isInDoubt: v.boolean(),
          overrides: v.array(v.string()),
          handler: v.string(),
          port: v.number(),
          isConfigured: v.boolean(),
          release: v.optional(v.pipe(v.unknown(), v.transform(readRelease))),
          isPinned: v.optional(v.boolean()),
          triedRelease: v.optional(v.string()),
          fronts: v.optional(v.array(v.object({ member: v.string(), port: v.number() }))),
          formerPools: v.optional(v.array(v.object({ name: v.string(), member: v.string(), standbys: ids }))),
          formerUrls: v.optional(v.object({ version: v.string(), urls: v.array(v.string()) })),
          beside: v.optional(v.object({ version: v.string(), oldIds: ids, keptIds: ids })),
        }),
      ),
    ),
  }),
  hint: "Correct the file, or delete it and register the instances again.",
};

/** Returns the instances of the configuration and of the file. Throws INVALID_OPTION or STATE_FILE_FAILED. */
export function readSources({ dataDir, services }: Pick<AgentConfig, "dataDir" | "services">): Sources {
  const configured = readServices(services);
  const path = join(dataDir, fileName);
  const saved = dataDir === "" ? undefined : readStateFile(path, file);
  const { registered = [], urls, maintenance = [], deployed = [], crashed = [] } = saved ?? {};
  const texts = withUrls(registered, urls).map((one) => JSON.stringify(one));
  try {
    return withConfigured({ ...withRegistered(noSources, texts), maintenance, deployed, crashed }, configured);
  } catch (error) {
    const message = `Failed to read the ${file.what}: ${path}: ${messageOf(error)}`;
    throw new SerfError("STATE_FILE_FAILED", message, { hint: file.hint });
  }
}

/** The file exists only while the agent has deployed or registered services. */
export function instancesFilePath(dataDir: string): string {
  return join(dataDir, fileName);
}

/** Throws STATE_FILE_FAILED. */
export function saveSources(dataDir: string, { registered, maintenance, deployed, crashed }: Sources): void {
  const content = {
    version: 1,
    registered: [...registered.values()].map(({ given }) => given),
    maintenance,
    deployed,
    ...(crashed.length > 0 && { crashed }),
  };
  const problem = writeStateFile(
    join(dataDir, fileName),
    registered.size + maintenance.length + deployed.length + crashed.length > 0 ? content : undefined,
  );
  if (problem !== undefined) throw new SerfError("STATE_FILE_FAILED", `Failed to write the ${file.what}: ${problem}`);
}
