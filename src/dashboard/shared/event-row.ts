/**
 * The words of the page's rows for events about members. The history searches the same words, so a row's words must not
 * depend on other events.
 */

import { unknownVersion } from "../../base/cluster/services.ts";
import { parseInstanceKey } from "../../services/instances.ts";
import { describeEvent, type EventText, type FailedCheck, listStatements, type MemberEvent } from "./cluster-event.ts";
import { escapeControlCharacters } from "./control-characters.ts";
import { shortVersion } from "./format.ts";

/**
 * Gives each change of instances its own row. Otherwise a deploy would look different on each member, depending on
 * whether the dashboard saw the new instance come and the old one go in one update or in two.
 */
export function splitIntoRows(event: MemberEvent): MemberEvent[] {
  return event.changes?.map((change) => ({ ...event, changes: [change] })) ?? [event];
}

/** `shortenKeys` can turn the keys in a text, such as "shop/ID", into "shop". */
export function describeRow(row: MemberEvent, shortenKeys: (text: string) => string): EventText {
  const { lead = "", names, text } = describeEvent(row);
  // An event without members is about a service or its URL.
  if (names.length === 0) return { names, text };
  const shortLead = shortenKeys(lead);
  const { kind, services } = listStatements(row)[0]!;
  const isAboutOne = row.changes?.length === 1 && services.length === 1 && !shortLead.includes("/");
  if (!isAboutOne || (kind !== "added" && kind !== "removed")) return { lead: shortLead, names, text };
  return { lead: `${nameInstance(services[0]!, row.changes![0]!.version)} on `, names, text };
}

/** A deploy gives its new instance a version only when that instance works. */
function nameInstance(key: string, version: string | undefined): string {
  const { service } = parseInstanceKey(key);
  if (version === undefined) return `An instance of ${service}`;
  return version === unknownVersion ? `The new instance of ${service}` : `${service} ${shortVersion(version)}`;
}

export function describeCheck({ member, name, output = "", result }: FailedCheck, namesMember: boolean): string {
  // `\x1b[m` resets the ANSI style, so that a colour in `result` does not spill into `output`.
  return `${escapeControlCharacters(namesMember ? `${name} on ${member}` : name)}: ${result}\x1b[m${output && `\n${output}`}`;
}
