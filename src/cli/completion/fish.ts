import type { Suggestion } from "../../base/options/options.ts";
import type { CommandCandidate, FlagCandidate } from "./candidates.ts";

/** Renders the completion script for fish, a file in fish's folder of completions. */
export function fishCompletion(commands: readonly CommandCandidate[]): string {
  return `# fish completion for serf, made by \`serf completion fish\`.

function __serf_members
    set -l address (string match -r -- '^-rpc-(?:addr|auth)=.+' (commandline -opc))
    set -l list (serf members $address 2>/dev/null </dev/null); or return
    string replace -r ' .*' '' -- $list
end

complete -c serf -f
${commands.map(({ name, about }) => `complete -c serf -n __fish_use_subcommand -a ${name} -d ${quoted(about)}`).join("\n")}
${commands.flatMap(commandLines).join("\n")}
`;
}

function commandLines({ name, flags, argument }: CommandCandidate): string[] {
  const start = `complete -c serf -n '__fish_seen_subcommand_from ${name}'`;
  const lines = flags.map((flag) => `${start} ${flagPart(flag)} -d ${quoted(flag.about)}`);
  return argument === "nothing" ? lines : [...lines, `${start} ${valuePart(argument)}`];
}

/** Uses fish's "old-style" options (`-o`), which have a single dash. */
function flagPart({ name, value }: FlagCandidate): string {
  const flag = `-o ${name.slice(1)}`;
  if (value === undefined) return flag;
  return value === "nothing" ? `${flag} -x` : `${flag} -r ${valuePart(value)}`;
}

function valuePart(suggestion: Suggestion): string {
  if (suggestion === "members") return "-f -a '(__serf_members)'";
  if (suggestion === "files") return "-F";
  if (suggestion === "folders") return "-f -a '(__fish_complete_directories)'";
  return `-f -a ${quoted(suggestion.join(" "))}`;
}

function quoted(text: string): string {
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}
