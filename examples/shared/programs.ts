/** Checks that the programs of an example are installed, before it starts anything. */

import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

/** `npm run examples` shows a check with this exit code as skipped. */
const skippedStatus = 77;
/** Debian leaves these folders out of the PATH of ordinary users. */
const systemFolders = ["/usr/sbin", "/sbin"];

/** The Debian packages that are not named after their program. */
const packages: Readonly<Record<string, string>> = {
  awk: "mawk",
  dig: "bind9-dnsutils",
  flock: "util-linux",
  ip: "iproute2",
  nginx: "nginx-light",
  nsenter: "util-linux",
  pgrep: "procps",
  setpriv: "util-linux",
  setsid: "util-linux",
  unshare: "util-linux",
  xargs: "findutils",
};

/**
 * Ends the example as skipped if one of these programs is missing. With SERF_TS_REQUIRE_PEERS=1, it fails instead.
 * Extends PATH, so that the example finds the same programs as this check.
 */
export function requirePrograms(...programs: readonly string[]): void {
  process.env["PATH"] = searchedFolders().join(delimiter);
  const missing = programs.filter((program) => !isInstalled(program));
  if (missing.length === 0) return;
  const names = [...new Set(missing.map((program) => packages[program] ?? program))];
  console.error(`This example needs ${missing.join(", ")}. On Debian, run: sudo apt-get install ${names.join(" ")}`);
  process.exit(process.env["SERF_TS_REQUIRE_PEERS"] === "1" ? 1 : skippedStatus);
}

/** Ends the example as skipped, for a reason that no package can remove, such as missing rights. */
export function skip(why: string): never {
  console.error(why);
  process.exit(skippedStatus);
}

export function isInstalled(program: string): boolean {
  // Podman finds its helpers in a folder of its own.
  return [...searchedFolders(), "/usr/lib/podman"].some((folder) => existsSync(join(folder, program)));
}

function searchedFolders(): readonly string[] {
  return [...new Set([...(process.env["PATH"] ?? "").split(delimiter), ...systemFolders])];
}
