import { boolean, choice, integer } from "../../base/options/options.ts";
import { abridge } from "../../base/text/abridge.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import { diagnose, sampleSizeDefault } from "../../doctor/doctor.ts";
import type { Diagnosis, Finding } from "../../doctor/finding.ts";
import { listNames } from "../../doctor/names.ts";
import { writeShortSummary } from "../../doctor/summary.ts";
import { examinedMax } from "../../rpc/examination.ts";
import { describeStatus } from "../../services/status/status.ts";
import { defineCommand, supportsColour, type Terminal } from "../command.ts";
import { fitToScreen, printableJson } from "../output.ts";
import { rpcOptions } from "../rpc-options.ts";
import { withAgent } from "../with-agent.ts";

/** The maximum number of member names, and of lines of evidence, that the text output shows for one finding. */
const shownMax = 10;
const headings = {
  problem: { word: "Problem", colour: 31 },
  unexamined: { word: "Not examined", colour: 33 },
  note: { word: "Note", colour: 36 },
} as const;

export const doctorCommand = defineCommand({
  name: "doctor",
  usage: "[options]",
  synopsis: "Find problems of the agent and its cluster",
  description: [
    "Examine the network, seeds, keys, members, handlers, plugins, checks and URLs, and print each problem with its remedy.",
    "The exit code is 1 if the doctor finds a problem, but not if it prints only notes.",
  ],
  example: "doctor -format=json",
  options: {
    format: { type: choice("text", "json"), default: "text", doc: "Output format: text or json.", flag: "format" },
    sampleSize: {
      type: integer(0, 1_000_000),
      default: sampleSizeDefault,
      doc: "Examine at most this many members. 0 examines all.",
      flag: "sample",
      valueName: "number",
    },
    strict: {
      type: boolean(),
      default: false,
      doc: "Also exit with code 1 if something could not be examined.",
      flag: "strict",
    },
    ...rpcOptions,
  },
  async run({ options }, terminal) {
    const onProgress = (done: number, total: number) => {
      if (total > examinedMax || terminal.screen !== undefined)
        terminal.printError(`Examining members ${done + 1} to ${Math.min(total, done + examinedMax)} of ${total}...`);
    };
    return withAgent(options, terminal, "Error examining the cluster", async (client) => {
      const diagnosis = await diagnose(client, { sampleSize: options.sampleSize, onProgress });
      if (options.format === "json") terminal.print(renderJson(diagnosis));
      // `print` would escape the colours.
      else if (supportsColour(terminal)) terminal.screen?.write(`${renderText(diagnosis, terminal)}\n`);
      else terminal.print(renderText(diagnosis, terminal));
      return diagnosis.verdict === "problems" || (options.strict && diagnosis.verdict === "incomplete") ? 1 : 0;
    });
  },
});

function renderJson({ memberCount, examinedCount, findings, ...rest }: Diagnosis): string {
  return printableJson({ ...rest, members: memberCount, examined: examinedCount, findings });
}

function renderText(diagnosis: Diagnosis, terminal: Terminal): string {
  const { findings, statuses = [], summary } = diagnosis;
  const troubled = abridge(statuses.filter(({ status }) => status !== "up").map(describeStatus), shownMax);
  // A pipe keeps the long wording, because scripts may read it.
  const conclusion = [...troubled, terminal.screen ? writeShortSummary(diagnosis) : summary];
  const blocks = findings.map((finding) => renderFinding(finding, supportsColour(terminal)));
  return fitToScreen([...blocks, conclusion.map(escapeUnprintable).join("\n")].join("\n\n"), terminal);
}

function renderFinding({ severity, title, members, evidence, remedy }: Finding, hasColour: boolean): string {
  const { word, colour } = headings[severity];
  const more = evidence.length > shownMax ? [`${evidence.length - shownMax} more lines are in -format=json`] : [];
  const field = (label: string, lines: readonly string[]) =>
    lines.map((line, index) => `  ${(index === 0 ? label : "").padEnd(10)}${escapeUnprintable(line)}`);
  return [
    `${hasColour ? `\x1b[1;${colour}m${word}\x1b[0m` : word}: ${title}`,
    ...field("Members:", members.length > 0 ? [listNames(members, shownMax)] : []),
    ...field("Evidence:", [...evidence.slice(0, shownMax), ...more]),
    ...field("Remedy:", [remedy]),
  ].join("\n");
}
