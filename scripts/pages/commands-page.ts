/** Renders docs/reference/COMMANDS.md from the declarations of the commands. */

import type { Option } from "../../src/base/options/options.ts";
import type { Command } from "../../src/cli/command.ts";
import { commandLoaders } from "../../src/cli/commands/index.ts";
import { describeDefault, flagForms, flagText, groupOptions, wrap } from "../../src/cli/help.ts";
import { rpcOptions } from "../../src/cli/rpc-options.ts";

const width = 120;

/** Pages with more about a command. */
const guides: Readonly<Record<string, string>> = {
  agent: "AGENT.md",
  dashboard: "../plugins/dashboard.md",
  doctor: "../guides/TROUBLESHOOTING.md",
  keys: "../guides/ENCRYPTION.md",
  deploy: "../guides/DEPLOY.md",
  deregister: "../guides/SERVICES.md",
  register: "../guides/SERVICES.md",
  maint: "../guides/SERVICES.md#maintenance",
  plugin: "../guides/PLUGINS.md",
  run: "../guides/RUN.md",
  services: "../guides/SERVICES.md",
  simulate: "../guides/SIMULATE.md",
};

export async function renderCommandsPage(): Promise<string> {
  const commands = await Promise.all(Object.values(commandLoaders).map((load) => load()));
  const isLocal = ({ options }: Command) => !Object.values(options).includes(rpcOptions.rpcAddress);
  const local = commands.filter(isLocal).map(({ name }) => `\`${name}\``);
  const formatted = commands.filter(({ options }) => Object.values(options).some(isPlainFormat));
  const formatRow = [formatted.map(({ name }) => name).join(", "), "`-format=json`", "Print JSON instead of text."];
  return `<!-- \`npm run docs\` writes this page from src/cli/commands. -->
# Commands

\`serf help COMMAND\` explains a command. The exit code is 0 for success, 127 for an unknown command and 1 for other errors.

${table(["Command", "Purpose", "Example"], commands.map(commandRow))}

## Options

Write options before other arguments. [Configuration](CONFIG.md) lists those of \`serf agent\` and
\`serf validate\`.

${wrap(`All commands except ${local.slice(0, -1).join(", ")} and ${local.at(-1)} have these options, to connect to an agent:`, 0, width)}

${table(["Option", "Description"], Object.values(rpcOptions).map(optionCells))}

Some commands have more:

${table(["Command", "Option", "Description"], [formatRow, ...mergeRows(commands.flatMap(optionRows))])}
`;
}

function commandRow({ name, synopsis, example }: Command): readonly string[] {
  const guide = guides[name];
  return [guide === undefined ? name : `[${name}](${guide})`, synopsis, `\`serf ${example}\``];
}

/** Commands with the same option share its row. */
function mergeRows(rows: readonly (readonly string[])[]): readonly (readonly string[])[] {
  const merged = new Map<string, readonly string[]>();
  for (const [command = "", ...cells] of rows) {
    const [others] = merged.get(cells.join()) ?? [];
    merged.set(cells.join(), [others === undefined ? command : `${others}, ${command}`, ...cells]);
  }
  return [...merged.values()];
}

/** Returns the options that only this command has. Those of the agent have their own page. */
function optionRows(command: Command): readonly (readonly string[])[] {
  if (["agent", "validate"].includes(command.name)) return [];
  const groups = groupOptions(command).filter(({ options }) => options !== rpcOptions);
  const options = groups.flatMap((group) => Object.values(group.options));
  return options.filter((option) => !isPlainFormat(option)).map((option) => [command.name, ...optionCells(option)]);
}

/** The option `-format`, unless a command has more to say about it. */
function isPlainFormat({ doc }: Option<unknown>): boolean {
  return doc === "Output format: text or json.";
}

function optionCells(option: Option<unknown>): readonly string[] {
  const flags = flagForms(option).map((flag) => `\`${flag}\``);
  return [flags.join(" "), flagText(option) + describeDefault(option)];
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}
