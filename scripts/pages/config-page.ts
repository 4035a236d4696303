/** Renders docs/reference/CONFIG.md from the declarations of the agent's options. */

import { agentOptionGroups } from "../../src/agent/options/agent-options.ts";
import type { Option } from "../../src/base/options/options.ts";
import { defaultCell, table } from "./markdown.ts";

/** The configuration file of the page. A test loads it as an agent does. */
export const exampleConfig = `{
  "node_name": "web-1",
  "tags": {"role": "web", "dc": "eu"},
  "retry_join": ["10.0.0.10", "seeds.example:7946"],
  "snapshot_path": "/var/lib/serf/snapshot",
  "event_handlers": ["member-join,member-failed=/etc/serf/members.sh"],
  "mdns": {"disable_ipv6": true}
}`;

/** The Markdown introduction of the page and of serf.json(5). */
export const configIntroduction = `You can set most options of \`serf agent\` with a flag, in a JSON file, or with an environment variable. Later sources
override earlier ones:

1. defaults
2. the files in \`SERF_CONFIG_FILE\`
3. the files from \`-config-file\` and \`-config-dir\`
4. other environment variables
5. other flags

\`false\` and \`0\` also override a value from an earlier source. An empty string counts as not set. Lists and tags
are combined: if a file sets one tag and \`-tag\` sets another, the agent has both tags.

## Files

\`\`\`json
${exampleConfig}
\`\`\`

- A key with a dot stands for a nested object, like \`mdns.disable_ipv6\` above. Keys are case-insensitive.
- The agent refuses unknown keys. Save files as UTF-8.
- In a directory, the agent reads the \`.json\` files in alphabetical order. It skips the files that you have set as \`keyring_file\`,
  \`tags_file\` or \`snapshot_path\`, and editors' temporary files (\`.#agent.json\`, \`._agent.json\`).
- On SIGHUP, the agent reads its configuration again, and applies changes to the options that are marked "Reloads" in the tables below.
  A change to any other option is only logged, and takes effect when you restart the agent.
- \`serf validate\`, with the flags of the agent, finds mistakes before a reload or a restart.

## Flags and environment variables

- \`-replay\` means \`-replay=true\`. To turn it off, write \`-replay=false\`. Write durations as in Go: \`300ms\`, \`1h30m\`.
- To get a key's environment variable, write \`SERF_\` and then the key in upper case, with \`_\` for a dot: \`SERF_MDNS_INTERFACE\`.
- In variables, separate the entries of a list with commas: \`SERF_TAGS=role=web,dc=eu\`. If an entry has a comma, separate
  the entries with line feeds instead.
- In \`SERF_EVENT_HANDLERS\`, commas separate handlers, but a script's arguments can contain commas too: \`notify.sh ann,bob\` is one handler.
  After a script with arguments, a comma starts a new handler only if an event filter follows (\`notify.sh ann,member-join=b.sh\`),
  or the same program (\`sh a.sh,sh b.sh\`).
- The agent prints the names of the variables that it uses. It ignores unknown variables, but warns if one
  resembles an option.
`;

export function renderConfigPage(): string {
  const tables = agentOptionGroups.map(({ title, options }) => renderTheme(title, Object.values(options)));
  return `<!-- \`npm run docs\` writes this page from src/agent/options. -->
# Configuration

${configIntroduction}
${tables.join("\n")}`;
}

function renderTheme(title: string, options: readonly Option<unknown>[]): string {
  return `## ${title}\n\n${table(["Key", "Flag", "Default", "Description"], options.map(optionCells))}\n`;
}

function optionCells(option: Option<unknown>): string[] {
  const { key, flag, flagAlias, type, doc, reloads } = option;
  const flags = [flag, flagAlias].flatMap((name) => (name === undefined ? [] : [`-${name}`]));
  const value = type.range === undefined ? type.name : `${type.name}, ${type.range}`;
  const isShownByDefault = defaultCell(option) !== "" && ["true | false", "duration"].includes(value);
  const notes = [
    ...(value === "string" || isShownByDefault ? [] : [`Value: ${value}.`]),
    ...(reloads ? ["Reloads."] : []),
  ];
  return [code(key === undefined ? [] : [key]), code(flags), defaultCell(option), [doc, ...notes].join(" ")];
}

function code(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(" ");
}
