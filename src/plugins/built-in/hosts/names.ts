/**
 * Selects the names for a hosts file. The rules are strict, because a member can call itself anything, and the file
 * takes precedence over DNS.
 */

import { isIP } from "node:net";
import type { PluginMember } from "../../plugin.ts";

/** The options that decide which names a member gets in the hosts file. */
export interface NameRules {
  /** Added to node names. Names with dots must end in it. Empty for no domain. */
  readonly domain: string;
  /** Tags whose values are further names, separated by commas. */
  readonly aliasTags: readonly string[];
  /** Accepts names of any domain. A member can then redirect any name of the internet. */
  readonly anyDomain: boolean;
}

/** The lines to write, and the omitted names with the reason. */
export interface HostLines {
  readonly lines: readonly string[];
  readonly refused: readonly string[];
}

const nameLengthMax = 253;
const aliasesMax = 32;
const label = "[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?";
const hostName = new RegExp(`^${label}(?:\\.${label})*$`);
/**
 * Names with a fixed meaning that programs rely on. A name whose last part is a decimal or hexadecimal number is read
 * as an IP address.
 */
const reserved =
  /^(localhost|.*\.localhost|localhost\.localdomain|localdomain|broadcasthost|ip6-\w+|.*\.arpa|(.*\.)?(\d+|0x[0-9a-f]*))$/;

/**
 * Returns one line for each member with a valid name. `elsewhere` is the file without the plugin's block. The names in
 * `elsewhere` take precedence.
 */
export function hostLines(members: readonly PluginMember[], rules: NameRules, elsewhere: string): HostLines {
  const taken = namesIn(elsewhere);
  const refused: string[] = [];
  const full = new Set(members.map(({ name }) => `${name.toLowerCase()}.${rules.domain}`));
  const nodes = new Set(members.flatMap(({ name }) => nodeNames(name.toLowerCase(), rules.domain)));
  const owners = ownersOf(members);
  const lines = members.flatMap((member) => {
    if (isIP(member.address) === 0) return [];
    const fits = (name: string): boolean => {
      const problem = problemOf(name, rules) ?? (taken.has(name) ? "stands elsewhere in the file" : undefined);
      if (problem !== undefined) refused.push(`${JSON.stringify(name)} of ${JSON.stringify(member.name)} ${problem}`);
      return problem === undefined;
    };
    // A node name belongs to one member. Several members can share an alias, but it must not be the name of a node.
    const name = member.name.toLowerCase();
    const isOwner = owners.get(name) === member;
    if (!isOwner) refused.push(`${JSON.stringify(member.name)} differs from another node's name only by its case`);
    const own = isOwner ? nodeNames(name, rules.domain).filter((own) => own !== name || !full.has(name)) : [];
    const aliases = aliasesOf(member, rules).filter((name) => !own.includes(name) && !nodes.has(name));
    const names = [...new Set([...own, ...aliases])].filter(fits);
    return names.length === 0 ? [] : [`${member.address}\t${names.join(" ")}`];
  });
  return { lines, refused };
}

/**
 * Finds the owner of each node name in lower case. Serf distinguishes Web and web, but a hosts file does not. The node
 * whose name is already in lower case wins. Without such a node, the first node wins.
 */
function ownersOf(members: readonly PluginMember[]): ReadonlyMap<string, PluginMember> {
  const owners = new Map<string, PluginMember>();
  for (const member of members) {
    const name = member.name.toLowerCase();
    if (!owners.has(name) || member.name === name) owners.set(name, member);
  }
  return owners;
}

function nodeNames(name: string, domain: string): string[] {
  return domain === "" || name.endsWith(`.${domain}`) ? [name] : [`${name}.${domain}`, name];
}

function aliasesOf({ tags }: PluginMember, { aliasTags }: NameRules): string[] {
  return aliasTags
    .flatMap((tag) => (Object.hasOwn(tags, tag) ? tags[tag]!.split(",") : []))
    .map((alias) => alias.trim().toLowerCase())
    .filter((alias) => alias !== "")
    .slice(0, aliasesMax);
}

function problemOf(name: string, { domain, anyDomain }: NameRules): string | undefined {
  if (name.length > nameLengthMax || !hostName.test(name)) return "is no host name";
  if (reserved.test(name)) return "has a meaning of its own";
  if (!name.includes(".") || anyDomain || (domain !== "" && name.endsWith(`.${domain}`))) return undefined;
  return domain === "" ? "has dots, and no domain is set" : `is not in the domain ${domain}`;
}

function namesIn(file: string): ReadonlySet<string> {
  const names = file.split("\n").flatMap((line) => {
    const [, ...words] = line.replace(/#.*/, "").trim().split(/\s+/);
    return words;
  });
  return new Set(names.map((name) => name.toLowerCase()));
}
