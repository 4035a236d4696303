/** Computes the digest with which a deploy compares a site's files between machines. */

import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { assignment, composeFilesIn, hostAddressVariable, valueIn } from "../../platform/env-text.ts";
import type { Sites } from "../options/sites.ts";
import type { SiteDigest } from "./answers.ts";

const variablesOfMachine = ["VERSION", hostAddressVariable, "COMPOSE_PROJECT_NAME"];
const fileBytesMax = 4 * 1024 * 1024;

/**
 * Returns the SHA-256 of the owner's Compose file and of `.env`. Every member can read the digest, and could test
 * guesses of a secret against it. So there is none unless `.env` has the random SERF_SITE_ID as a salt.
 */
export function readSiteDigest(folder: string): string | undefined {
  const env = readSmallFile(resolve(folder, ".env")) ?? "";
  if (!valueIn(env, "SERF_SITE_ID")) return undefined;
  const compose = readSmallFile(resolve(folder, composeFilesIn(env)[0] ?? "compose.yaml"));
  if (compose === undefined) return undefined;
  return createHash("sha256")
    .update(JSON.stringify([withoutVariablesOfMachine(env), compose]))
    .digest("hex");
}

export function readSiteDigests(sites: Sites): SiteDigest[] {
  return Object.entries(sites).flatMap(([service, { folder }]) => {
    const digest = readSiteDigest(folder);
    return digest === undefined ? [] : { service, digest };
  });
}

function withoutVariablesOfMachine(env: string): string {
  // First mark the assignments, because a line inside a quoted value can look like one. Then drop the marked lines.
  return env
    .replace(/^\xef\xbb\xbf/, "")
    .replace(assignment, (whole, _start, name: string) => (variablesOfMachine.includes(name) ? "\0" : whole))
    .split("\n")
    .filter((line) => !line.startsWith("\0"))
    .join("\n")
    .replace(/[\r\n]+$/, "");
}

/** Returns undefined for anything but a readable file of a usual size, because the read blocks the agent. */
function readSmallFile(path: string): string | undefined {
  try {
    const stats = statSync(path);
    return stats.isFile() && stats.size <= fileBytesMax ? readFileSync(path, "latin1") : undefined;
  } catch {
    return undefined;
  }
}
