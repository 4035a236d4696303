import { resolve } from "node:path";
import { SerfError } from "../../base/errors.ts";
import { boolean, type ResolvedOptions, resolveOptions, text } from "../../base/options/options.ts";
import { nearestWord, suggestWord } from "../../base/text/nearest-word.ts";
import { shellQuote } from "../../base/text/shell-quote.ts";
import type { SerfClient } from "../../client/client.ts";
import { rpcErrors } from "../../rpc/commands.ts";
import type { PluginChange } from "../../rpc/plugin-actions.ts";
import { adviseOnNodeFlag } from "../advice.ts";
import { defineCommand, type Invocation, misused, type Terminal } from "../command.ts";
import { parseFlags } from "../flags.ts";
import { fitReport, formatOption, printReport, type Report } from "../output.ts";
import {
  describeActions,
  describeInstance,
  infoReport,
  instanceJson,
  listReport,
  resultReport,
  searchReport,
} from "../plugin/reports.ts";
import { rpcOptions } from "../rpc-options.ts";
import { withAgent } from "../with-agent.ts";

const options = {
  as: {
    type: text(32),
    default: "",
    doc: "Name of the new instance. Use it to run several instances of one plugin.",
    flag: "as",
    valueName: "name",
  },
  npm: { type: boolean(), default: false, doc: "Also search the npm registry.", flag: "npm" },
  follow: { type: boolean(), default: false, doc: "Show new log lines until Ctrl-C.", flag: "follow" },
  format: formatOption("Output format: text or json."),
  ...rpcOptions,
} as const;

type Options = ResolvedOptions<typeof options>;

/** The arguments of `serf plugin`, with flags and words separated. */
interface PluginArguments {
  readonly words: readonly string[];
  readonly options: Options;
}

interface Subcommand {
  readonly doc: string;
  readonly example: string;
  /** The arguments after the subcommand's name. */
  readonly usage: string;
  /** The minimum number of words after the subcommand's name. */
  readonly wordsMin: number;
  readonly wordsMax: number;
  run(client: SerfClient, request: PluginArguments, terminal: Terminal): Promise<Report | number>;
}

const subcommands: Readonly<Record<string, Subcommand>> = {
  list: {
    doc: "Show all plugin instances with their state.",
    example: "list",
    usage: "",
    wordsMin: 0,
    wordsMax: 0,
    run: async (client) => {
      const { plugins, notice } = await client.plugin("list", {});
      return listReport(plugins, notice);
    },
  },
  search: {
    doc: "List the built-in plugins, and with -npm also those in the npm registry.",
    example: "search dns",
    usage: "[-npm] [WORD]",
    wordsMin: 0,
    wordsMax: 1,
    run: async (client, { words: [word = ""], options: { npm } }) =>
      searchReport((await client.plugin("search", { word, npm })).plugins),
  },
  info: {
    doc: "Explain a plugin and its options.",
    example: "info haproxy",
    usage: "NAME",
    wordsMin: 1,
    wordsMax: 1,
    run: async (client, { words: [name = ""] }) => infoReport(await client.plugin("info", { name })),
  },
  install: {
    doc: "Install and start a built-in plugin, or one from a folder or from npm.",
    example: "install dns -as internal zone=lan",
    usage: "NAME|FOLDER|PACKAGE [-as INSTANCE] [KEY=VALUE ...]",
    wordsMin: 1,
    wordsMax: Number.POSITIVE_INFINITY,
    run: async (client, { words: [what = "", ...texts], options: { as } }, terminal) => {
      terminal.printError(`Installing ${what} ...`);
      const change = await client.plugin("install", { what: resolveIfPath(what), as, options: parseKeyValues(texts) });
      return changeReport("Installed", change);
    },
  },
  upgrade: {
    doc: "Upgrade or downgrade the plugin's package, and keep its options and data. Without PACKAGE, use the latest version in the plugin's registry.",
    example: "upgrade greeter",
    usage: "NAME [PACKAGE]",
    wordsMin: 1,
    wordsMax: 2,
    run: async (client, { words: [name = "", source = ""] }, terminal) => {
      terminal.printError(`Upgrading ${name} ...`);
      const change = await client.plugin("upgrade", { name, source: resolveIfPath(source) });
      return changeReport(`Now at version ${change.instance?.version ?? "unknown"}`, change);
    },
  },
  configure: {
    doc: "Change options. KEY= restores the default. Repeat a key to set a list. In a list of named objects, such as pools, KEY.NAME='{...}' adds or changes one object, and KEY.NAME= removes it.",
    example: `configure haproxy pools.web='{"bind": ":8081"}'`,
    usage: "NAME KEY=VALUE ...",
    wordsMin: 2,
    wordsMax: Number.POSITIVE_INFINITY,
    run: async (client, { words: [name = "", ...texts] }) =>
      changeReport("Configured", await client.plugin("configure", { name, options: parseKeyValues(texts) })),
  },
  enable: {
    doc: "Start a disabled instance.",
    example: "enable haproxy",
    usage: "NAME",
    wordsMin: 1,
    wordsMax: 1,
    run: async (client, { words: [name = ""] }) => changeReport("Enabled", await client.plugin("enable", { name })),
  },
  disable: {
    doc: "Stop an instance, and keep its options. Fails if another plugin needs the instance.",
    example: "disable haproxy",
    usage: "NAME",
    wordsMin: 1,
    wordsMax: 1,
    run: async (client, { words: [name = ""] }) => changeReport("Disabled", await client.plugin("disable", { name })),
  },
  remove: {
    doc: "Remove an instance, unless another plugin needs it.",
    example: "remove haproxy",
    usage: "NAME",
    wordsMin: 1,
    wordsMax: 1,
    run: async (client, { words: [name = ""] }) =>
      changeReport(`Removed: ${name}`, await client.plugin("remove", { name })),
  },
  call: {
    doc: "Run an action of the plugin. `serf plugin info NAME` lists the actions. You can leave out the word `call`, as in `serf plugin webhook test`.",
    example: "call webhook test",
    usage: "NAME ACTION [WORD ...]",
    wordsMin: 2,
    wordsMax: Number.POSITIVE_INFINITY,
    run: callAction,
  },
  logs: {
    doc: "Show the log of an instance.",
    example: "logs haproxy -follow",
    usage: "NAME [-follow]",
    wordsMin: 1,
    wordsMax: 1,
    run: showLogs,
  },
};

export const pluginCommand = defineCommand({
  name: "plugin",
  usage: "SUBCOMMAND [options] [word ...]",
  synopsis: "Manage the plugins of an agent",
  description: [
    "Install, configure and inspect the plugins of a running agent.",
    Object.entries(subcommands)
      .map(([name, { doc }]) => `${usageOf(name)}: ${doc}`)
      .join("\n"),
    "Changes take effect immediately, and the agent keeps them for its next start. The agent checks each change first. If the check fails, the plugin keeps its old options. Put -- before arguments that begin with a dash.",
  ],
  example: "plugin install dns zone=lan",
  flagAdvice: adviseOnNodeFlag,
  options,
  argument: Object.keys(subcommands),
  secondArgument: {
    ...{ install: "plugins", info: "plugins", upgrade: "instances", configure: "instances", call: "instances" },
    ...{ enable: "instances", disable: "instances", remove: "instances", logs: "instances" },
  },
  helpFor(name) {
    if (!Object.hasOwn(subcommands, name)) return undefined;
    const { doc, example, usage } = subcommands[name]!;
    const own = Object.entries(options).filter(([, { flag }]) => flag === "format" || usage.includes(`[-${flag}`));
    const shown = { ...Object.fromEntries(own), ...rpcOptions };
    return { usage: usageOf(name), description: [doc], example: `plugin ${example}`, options: shown };
  },
  run: runPlugin,
});

function usageOf(name: string): string {
  return `${name} ${subcommands[name]!.usage}`.trim();
}

async function runPlugin(invocation: Invocation<typeof options>, terminal: Terminal): Promise<number> {
  const typed = parseArguments(invocation);
  if (typeof typed === "string") return misused(typed, invocation, terminal);
  // "serf plugin ls" means "list". In "serf plugin ls status", however, "ls" is the name of a plugin instance.
  const [name = "", ...words] = typed.words.join(" ") === "ls" ? ["list"] : typed.words;
  if (name === "") return misused("A subcommand must be specified.", invocation, terminal);
  const isKnown = Object.hasOwn(subcommands, name);
  if (!isKnown && words.length === 0)
    return misused(
      (await askForActions(name, typed.options, terminal)) ?? describeUnknownSubcommand(name),
      invocation,
      terminal,
    );
  // A name that is not a subcommand names a plugin instance. The next word is the action to call.
  const subcommand = isKnown ? subcommands[name]! : subcommands["call"]!;
  const request = { options: typed.options, words: isKnown ? words : typed.words };
  const isShort = request.words.length < subcommand.wordsMin;
  if (isShort || request.words.length > subcommand.wordsMax) {
    const what = isShort ? "Missing arguments" : "Too many arguments";
    terminal.print(`${what}. Usage: serf plugin ${`${name} ${subcommand.usage}`.trim()}`);
    return 1;
  }
  return withAgent(typed.options, terminal, "Error", async (client) => {
    const outcome = await subcommand.run(client, request, terminal).catch((error: unknown) => {
      throw clarifyError(error, isKnown ? undefined : name);
    });
    if (typeof outcome === "number") return outcome;
    const isTable = name === "list" || name === "search";
    const exitCode = printReport(isTable ? fitReport(outcome, terminal) : outcome, typed.options.format, terminal);
    return exitCode === 0 && "failed" in outcome ? 1 : exitCode;
  });
}

/** Parses flags that follow words, as in `install NAME -as X`. Returns a string if a flag is wrong. */
function parseArguments({ args, given }: Invocation<typeof options>): PluginArguments | string {
  const words: string[] = [];
  let all = { ...given };
  let rest = args;
  const takesOptions = args[0] === "install" || args[0] === "configure";
  while (rest.length > 0) {
    const [word = "", ...following] = rest;
    words.push(word);
    const endsFlags = following[0] === "--";
    const parsed = parseFlags(options, following, takesOptions ? adviseOnOption : adviseOnNodeFlag);
    if ("problem" in parsed) return [parsed.problem, parsed.advice].filter(Boolean).join("\n");
    all = { ...all, ...parsed.given };
    if (endsFlags) {
      words.push(...parsed.rest);
      break;
    }
    rest = parsed.rest;
  }
  return { words, options: resolveOptions(options, all) };
}

/**
 * Returns the advice for an unknown flag such as `-bind :80`: write it as the plugin's option `bind=:80`. A value that
 * may be a secret is not shown.
 */
function adviseOnOption(flag: string, value = "VALUE"): string {
  const shown = /token|secret|pass|key|auth|url/.test(flag) || value.startsWith("-") ? "VALUE" : value;
  const option = shellQuote(`${flag.replaceAll("-", "_")}=${shown}`);
  return adviseOnNodeFlag(flag) ?? `Write a plugin's option without dashes: ${option}`;
}

/** Resolves to a list of the plugin's actions, or to undefined if the agent lacks the plugin or does not answer. */
async function askForActions(name: string, given: Options, terminal: Terminal): Promise<string | undefined> {
  let actions: string | undefined;
  const quiet = { ...terminal, print: () => undefined, printError: () => undefined };
  await withAgent(given, quiet, "Error", async (client) => {
    actions = describeActions(await client.plugin("info", { name }));
    return 0;
  });
  return actions;
}

function describeUnknownSubcommand(name: string): string {
  const known = Object.keys(subcommands);
  const advice = suggestWord(name, known, `Use ${known.join(", ")}.`);
  return `Unknown subcommand "${name}". ${advice}`;
}

/** Resolves a relative path here, because the agent has another working directory. */
function resolveIfPath(what: string): string {
  return /^\.{0,2}[/\\]|^[^:]+\.(tgz|tar\.gz)$/.test(what) || what === "." || what === ".." ? resolve(what) : what;
}

function parseKeyValues(words: readonly string[]): [key: string, text: string][] {
  return words.map((word) => {
    const equals = word.indexOf("=");
    if (equals <= 0) throw new SerfError("INVALID_OPTION", `Invalid option ${JSON.stringify(word)}: use KEY=VALUE`);
    return [word.slice(0, equals), word.slice(equals + 1)];
  });
}

function changeReport(done: string, { instance, notice }: PluginChange): Report & { readonly failed?: true } {
  const words = instance === undefined ? `${done}.` : `${done}: ${describeInstance(instance)}.`;
  return {
    text: () => `${words}${notice === "" ? "" : `\nNote: ${notice}.`}`,
    json: () => ({ instance: instance === undefined ? null : instanceJson(instance), notice }),
    ...(instance?.state === "failed" && { failed: true }),
  };
}

async function callAction(
  client: SerfClient,
  { words: [name = "", action = "", ...words] }: PluginArguments,
): Promise<Report> {
  const { result } = await client.plugin("call", { name, action, words });
  return resultReport(result);
}

async function showLogs(
  client: SerfClient,
  { words: [name = ""], options: { follow } }: PluginArguments,
  terminal: Terminal,
) {
  if (!follow) {
    const { lines } = await client.plugin("logs", { name });
    return { text: () => lines.join("\n"), json: () => ({ lines }) };
  }
  let interrupted = false;
  const lines = await client.pluginLogs(name);
  terminal.onInterrupt(() => {
    interrupted = true;
    // The connection may close before the agent confirms the stop.
    lines.stop().catch(() => undefined);
  });
  try {
    for await (const line of lines) terminal.print(line);
  } catch (error) {
    if (!interrupted) throw error;
  }
  return 0;
}

/**
 * Returns a clearer error in two cases: the name of an unknown plugin instance is probably a misspelled subcommand,
 * or the agent is HashiCorp Serf, which has no plugins.
 */
function clarifyError(error: unknown, instance: string | undefined): unknown {
  if (!(error instanceof SerfError)) return error;
  const isMissing = instance !== undefined && error.refusal === "unknown-plugin-instance";
  if (isMissing && nearestWord(instance, Object.keys(subcommands)) !== undefined)
    return new SerfError("PLUGIN_UNKNOWN", describeUnknownSubcommand(instance), { cause: error });
  if (error.message !== rpcErrors.unsupportedCommand) return error;
  return new SerfError("NOT_SUPPORTED", "This agent has no plugins, because it is not a serf-ts agent", {
    cause: error,
  });
}
