/** The real programs that tests run against. If one is missing, its tests are skipped. CI forbids that. */

import { accessSync, constants, readFileSync, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

/** The Debian packages of each peer: the first holds its program. The same as in `scripts/install-peers.sh`. */
export const peerPackages = {
  serf: "serf",
  go: "golang-go",
  haproxy: "haproxy",
  nginx: "nginx-light",
  dig: "bind9-dnsutils",
  ip: "iproute2",
  nft: "nftables",
  python3: "python3",
  faketime: "faketime",
  git: "git",
  sudo: "sudo",
  "ssh-keygen": "openssh-client",
  openssl: "openssl",
  zsh: "zsh",
  fish: "fish",
  "systemd-analyze": "systemd",
  curl: "curl",
  socat: "socat",
  "s6-svscan": "s6",
  promtool: "prometheus",
  chromium: "chromium",
  podman: "podman runc netavark aardvark-dns iptables",
  catatonit: "catatonit",
  caddy: "caddy",
  "ansible-inventory": "ansible-core",
  jq: "jq",
  nagios4: "nagios4-core",
} as const satisfies Readonly<Record<string, string>>;

export type PeerName = keyof typeof peerPackages;

/** What tests download or compile is kept here for the next run. */
export const cacheFolder = fileURLToPath(new URL("../../../out/cache", import.meta.url));

/** Debian's folders, the folder of downloaded programs, and the user's path. */
const folders = [
  "/usr/bin",
  "/usr/sbin",
  "/bin",
  "/sbin",
  join(cacheFolder, "peers"),
  ...(process.env["PATH"] ?? "").split(delimiter),
];
const found = new Map<PeerName, string | undefined>();

/**
 * The path of a peer's program, or undefined where it is missing: skip the tests that need it then. With SERF_TS_REQUIRE_PEERS=1 a
 * missing peer is an error.
 */
export function requirePeer(name: PeerName): string | undefined {
  const path = findProgram(name);
  if (path === undefined && process.env["SERF_TS_REQUIRE_PEERS"] === "1")
    throw new Error(`${name} is missing. To install it on Debian: sudo scripts/install-peers.sh`);
  return path;
}

/** Debian has no Traefik, so its tests are skipped without it, also in CI. `conda-program.sh` downloads it. */
export function findTraefik(): string | undefined {
  return folders.map((folder) => join(folder, "traefik")).find(isProgram);
}

export function missingPeers(): PeerName[] {
  return (Object.keys(peerPackages) as PeerName[]).filter((name) => findProgram(name) === undefined);
}

function findProgram(name: PeerName): string | undefined {
  if (!found.has(name))
    found.set(
      name,
      folders.map((folder) => join(folder, name)).find((path) => isPeer(name, path)),
    );
  return found.get(name);
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

function isPeer(name: PeerName, path: string): boolean {
  if (!isProgram(path)) return false;
  try {
    if (name === "go") accessSync("/usr/share/gocode/src/github.com/hashicorp/serf");
    // An installed serf-ts is also called serf. Only HashiCorp Serf has this function.
    return name !== "serf" || readFileSync(path).includes("hashicorp/serf/serf.Create");
  } catch {
    return false;
  }
}
