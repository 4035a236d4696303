import type { Machine } from "../../../src/host/network/advertised-address.ts";

/**
 * A machine from a line such as "docker0 172.17.0.1/16; *eth0 10.0.0.2/24 ~fd00::9/64". A star marks the interface of
 * the default route, and a tilde a temporary or deprecated address.
 */
export function machineOf(line: string): Machine {
  const interfaces = { lo: [entryOf("127.0.0.1/8", "lo"), entryOf("::1/128", "lo")] };
  let defaultInterface: string | undefined;
  for (const part of line.split("; ").filter(Boolean)) {
    const words = part.split(" ");
    const label = words.filter((word) => !word.includes("/")).join(" ");
    const name = label.replace("*", "");
    const entries = words.filter((word) => word.includes("/")).map((word) => entryOf(word.replace("~", ""), name));
    Object.assign(interfaces, { [name]: name === "lo" ? [...interfaces.lo, ...entries] : entries });
    if (label !== name) defaultInterface = name;
  }
  return { interfaces, defaultInterface, expiring: Array.from(line.matchAll(/~([^/]+)/g), (match) => match[1]!) };
}

function entryOf(cidr: string, name: string) {
  const family = cidr.includes(":") ? "IPv6" : "IPv4";
  return { address: cidr.split("/")[0]!, cidr, family, internal: name === "lo" } as const;
}
