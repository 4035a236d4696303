import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe } from "vitest";
import { requirePeer } from "./peers.ts";

const folder = fileURLToPath(new URL("../../../out/newest-balancers", import.meta.url));

/** Declares tests for the load balancer that is installed, and for the newest that Debian offers. Those of a missing one are skipped. */
export function describeBalancer(
  name: "haproxy" | "nginx",
  tests: (balancer: { readonly version: "installed" | "newest"; readonly program: string }) => void,
): void {
  const programs = { installed: requirePeer(name), newest: findNewest(name) };
  for (const version of ["installed", "newest"] as const) {
    const program = programs[version];
    describe.skipIf(program === undefined)(`${name}, ${version}`, () => tests({ version, program: program ?? "" }));
  }
}

/** Undefined unless `newest-balancers.sh` has extracted it, as in CI. */
export function findNewest(name: string): string | undefined {
  return existsSync(`${folder}/${name}`) ? `${folder}/${name}` : undefined;
}
