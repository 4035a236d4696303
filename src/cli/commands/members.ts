import { formatEndpoint } from "../../base/address.ts";
import { isProgram } from "../../base/cluster/services.ts";
import { messageOf } from "../../base/errors.ts";
import { sortByName } from "../../base/go/by-name.ts";
import { boolean, text, texts } from "../../base/options/options.ts";
import type { MemberFilter, SerfClient } from "../../client/client.ts";
import type { AgentMember } from "../../rpc/agent-member.ts";
import { adviseOnListWord, fail } from "../advice.ts";
import { defineCommand, supportsColour } from "../command.ts";
import { guessMistakes } from "../guesses.ts";
import { membersTable, suspicionText, tagsText } from "../members-table.ts";
import { columnize, formatOption, printReport, type Report } from "../output.ts";
import { rpcOptions } from "../rpc-options.ts";
import { groupTagFilters } from "../tags.ts";
import { withAgent } from "../with-agent.ts";

const statuses = ["alive", "leaving", "left", "failed"];

export const membersCommand = defineCommand({
  name: "members",
  usage: "[options]",
  synopsis: "List the members of the cluster",
  description: [
    "List the members that an agent knows, with address, status and tags.",
    "Filters are RE2 regular expressions that must match the whole value: 'web|db' selects web and db, but not webhook.",
    "On a terminal, the list has a header, is sorted by name, and shows failed and left members in colour. NO_COLOR=1 turns colours off. In a pipe, it has the format of HashiCorp Serf.",
  ],
  example: "members -status=alive -tag role=web",
  wordAdvice: (word) => adviseOnListWord(word) ?? `To show only this member, use -name=${word}.`,
  options: {
    detailed: {
      type: boolean(),
      default: false,
      doc: "Also show protocol versions, and which members suspect a member of having failed. JSON output always contains both.",
      flag: "detailed",
    },
    format: formatOption("Output format: text or json."),
    name: {
      type: text(),
      default: "",
      doc: "Show only members whose name matches.",
      flag: "name",
      valueName: "regexp",
      suggests: "members",
    },
    status: {
      type: text(),
      default: "",
      doc: "Show only members whose status matches.",
      flag: "status",
      suggests: statuses,
    },
    tags: {
      type: texts(),
      default: [],
      doc: "Show only members whose tag matches. Repeatable. All must match.",
      flag: "tag",
      valueName: "key=regexp",
    },
    noPrograms: {
      type: boolean(),
      default: false,
      doc: "Leave out Node.js programs that are attached to an agent.",
      flag: "no-programs",
    },
    role: {
      type: text(),
      default: "",
      doc: "Show only members whose tag `role` matches. Deprecated: use -tag role=x.",
      flag: "role",
      valueName: "regexp",
    },
    ...rpcOptions,
  },
  async run({ options }, terminal) {
    const { name, noPrograms, status, role } = options;
    if (role !== "") terminal.print("Deprecation warning: 'Role' has been replaced with 'Tags'");
    let tagFilters: readonly Readonly<Record<string, string>>[];
    try {
      tagFilters = groupTagFilters(role === "" ? options.tags : [...options.tags, `role=${role}`]);
    } catch (error) {
      return fail(`Error: ${messageOf(error)}`, terminal);
    }
    return withAgent(options, terminal, "Error retrieving members", async (client) => {
      const members = await findMembers(client, { name, noPrograms, status }, tagFilters);
      // Explain an empty result on stderr, because stdout must be the same as that of HashiCorp Serf.
      if (members.length === 0) {
        terminal.printError(noMatchText(status));
        for (const line of await guessMistakes(client, { names: [name], tags: options.tags }))
          terminal.printError(line);
      }
      const { screen } = terminal;
      if (screen === undefined || options.format !== "text") {
        return printReport(membersReport(members, options.detailed), options.format, terminal);
      }
      const style = { detailed: options.detailed, inColour: supportsColour(terminal) };
      if (members.length > 0) screen.write(`${membersTable(members, style)}\n`);
      return 0;
    });
  },
});

/**
 * Finds the members that match all filters. A request can have only one expression per tag. So each further group of
 * tag filters gets a request of its own, and the results are intersected.
 */
export async function findMembers(
  client: SerfClient,
  { noPrograms, ...filter }: MemberFilter & { readonly noPrograms?: boolean },
  [tags = {}, ...others]: readonly Readonly<Record<string, string>>[],
): Promise<readonly AgentMember[]> {
  let members = await client.members({ ...filter, tags });
  for (const more of others) {
    const names = new Set((await client.members({ ...filter, tags: more })).map(({ name }) => name));
    members = members.filter(({ name }) => names.has(name));
  }
  return noPrograms ? members.filter((one) => !isProgram(one)) : members;
}

function noMatchText(status: string): string {
  const isStatus = status === "" || statuses.includes(status);
  return isStatus ? "No members match." : "No members match. Status is alive, leaving, left or failed.";
}

/** Keeps the agent's order of members and sorts their tags by name. */
export function membersReport(members: readonly AgentMember[], detailed: boolean): Report {
  return {
    text: () => columnize(members.map((member) => memberLine(member, detailed))),
    json: () => ({ members: members.length === 0 ? null : members.map(memberJson) }),
  };
}

function memberLine(member: AgentMember, detailed: boolean): string {
  const { delegateCurrent, delegateMin, delegateMax } = member.versions;
  const line = `${member.name}|${formatEndpoint(member)}|${member.status}|${tagsText(member)}`;
  if (!detailed) return line;
  const versions = `Protocol Version: ${delegateCurrent}|Available Protocol Range: [${delegateMin}, ${delegateMax}]`;
  // Unless the member is suspected of having failed, the line is the same as in HashiCorp Serf.
  return member.suspicion === undefined ? `${line}|${versions}` : `${line}|${versions}|${suspicionText(member)}`;
}

function formatIsoTime(ms: number): string {
  return new Date(ms).toISOString();
}

function memberJson(member: AgentMember) {
  const { delegateCurrent, delegateMin, delegateMax } = member.versions;
  return {
    name: member.name,
    addr: formatEndpoint(member),
    port: member.port,
    tags: Object.fromEntries(sortByName(Object.entries(member.tags))),
    status: member.status,
    protocol: { max: delegateMax, min: delegateMin, version: delegateCurrent },
    ...suspicionJson(member),
  };
}

function suspicionJson({ suspicion }: AgentMember) {
  if (suspicion === undefined) return {};
  const accusers = suspicion.accusers.map(({ name, sinceMs }) => ({ name, since: formatIsoTime(sinceMs) }));
  return { suspicion: { since: formatIsoTime(suspicion.sinceMs), accusers } };
}
