import { existsSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { type AgentConfig, loadConfig } from "../../agent/config/config.ts";
import { validateConfig } from "../../agent/config/validation.ts";
import { withoutInaccessibleDataDir } from "../../agent/data-dir/claim.ts";
import { agentOptionGroups, agentOptions } from "../../agent/options/agent-options.ts";
import { SerfError } from "../../base/errors.ts";
import { InstanceFiles } from "../../plugin-host/instance-files.ts";
import { choosePluginFolders, findUnusedPlugins } from "../../plugin-host/plugin-folders.ts";
import { validatePlugins } from "../../plugin-host/validate-plugins.ts";
import { builtInPlugins } from "../../plugins/built-in/index.ts";
import { createThreadSpawner } from "../agent/agent-plugins.ts";
import { Banner } from "../agent/banner.ts";
import { defineCommand } from "../command.ts";

export const validateCommand = defineCommand({
  name: "validate",
  usage: "[options]",
  synopsis: "Check an agent's configuration",
  description: [
    "Check a configuration, with its keys, tags and plugin files, and exit with code 1 if it has a mistake.",
    "Give this command the flags and variables of `serf agent`, and run it on the agent's machine as the agent's user. The command starts no agent or plugin and writes no file, so you can run it while the agent is running. With -log-format=json, it prints JSON lines.",
    "The command loads each plugin's module, to check the plugin's options. It does not test ports, seeds, templates, or the programs and files that plugins use. `serf doctor` examines a running agent.",
  ],
  example: "validate -config-dir=/etc/serf",
  options: agentOptions,
  optionGroups: agentOptionGroups,
  wordAdvice: (word) => `To check a directory or a file, use -config-dir=${word} or -config-file=${word}.`,
  async run({ given }, terminal) {
    const banner = new Banner(terminal);
    if ((given["logFormat"] ?? terminal.environment["SERF_LOG_FORMAT"]) === "json") banner.useFormat("json");
    let isValid = true;
    let isComplete = true;
    const report: ValidationReporter = {
      warn: (text) => banner.announce(`Warning: ${text}`, "WARN"),
      skip(text) {
        isComplete = false;
        report.warn(text);
      },
      refuse({ message, hint }) {
        isValid = false;
        banner.announce(message, "ERR");
        if (hint !== undefined) terminal.printError(hint);
      },
    };
    try {
      const { config, notices, hints } = loadConfig(given, hostname(), terminal.environment);
      banner.useFormat(config.logFormat);
      for (const notice of notices) banner.announce(notice, "WARN");
      for (const hint of hints) terminal.printError(hint);
      if (config.configPaths.length === 0)
        report.warn("No configuration file was read. Use -config-dir or -config-file");
      await validate(withoutInaccessibleDataDir(config, report.skip), report);
    } catch (error) {
      if (!(error instanceof SerfError)) throw error;
      report.refuse(error);
    }
    if (!isValid) banner.announce("The configuration is not valid", "ERR");
    else if (isComplete) banner.announce("The configuration is valid");
    else
      banner.announce(
        "The checked part of the configuration is valid. To check all, run this as the agent's user",
        "WARN",
      );
    return isValid ? 0 : 1;
  },
});

interface ValidationReporter {
  warn(text: string): void;
  /** Reports that a part of the configuration could not be checked. */
  skip(text: string): void;
  refuse(problem: { readonly message: string; readonly hint?: string | undefined }): void;
}

async function validate(config: AgentConfig, report: ValidationReporter): Promise<void> {
  if (process.geteuid?.() === 0 && existsSync(config.dataDir) && statSync(config.dataDir).uid !== 0)
    report.skip("data_dir belongs to another user, whose permissions are not checked");
  const { problems, warnings } = await validateConfig(config);
  for (const warning of warnings) report.warn(warning);
  for (const problem of problems) report.refuse(problem);
  const folders = choosePluginFolders(config);
  if (folders === undefined) return;
  const unused = findUnusedPlugins(config, folders);
  if (unused !== undefined) report.warn(unused);
  const plugins = await validatePlugins(new InstanceFiles(folders), createThreadSpawner(), Object.keys(builtInPlugins));
  for (const text of plugins.unchecked) report.skip(text);
  for (const message of plugins.problems) report.refuse({ message });
}
