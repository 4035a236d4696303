import { records } from "../../../base/options/option-types.ts";
import {
  choice,
  durationMs,
  integer,
  pairs,
  type ResolvedOptions,
  text,
  texts,
} from "../../../base/options/options.ts";
import { readEndpoint } from "../../text/endpoint.ts";
import { findIgnoredInList } from "../../text/ignored-options.ts";
import type { OptionFlaw } from "../../text/option-flaws.ts";

const signalNames = ["SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2", "SIGWINCH", "SIGKILL"] as const;
/** The signals that plugins receive. SIGTERM and SIGINT end the agent, which then stops the programs. */
const forwardable: readonly string[] = ["SIGHUP", "SIGUSR1", "SIGUSR2"];

export const programOptions = {
  name: { type: text(64), default: "", doc: "Name of the program in logs and actions." },
  command: {
    type: texts(),
    default: [],
    doc: 'The program and its arguments: `["node", "server.js"]`. No shell is used.',
  },
  cwd: { type: text(), default: "", doc: "Working directory. Default: the agent's." },
  env: { type: pairs(), default: {}, doc: "Variables that are added to the agent's environment." },
  onExit: {
    type: choice("restart", "leave"),
    default: "restart",
    doc: "What to do when the program ends, with any exit code. `restart`: start it again, after an increasing delay. `leave`: leave the cluster, stop the other programs, and end the agent with the program's exit code.",
  },
  output: {
    type: text(),
    default: "",
    doc: "Where the output of the program goes. Empty: the agent's log, at most 100 lines per second. `stdout`: the agent's standard output, unchanged. Otherwise the path of a file to append to.",
  },
  check: {
    type: text(),
    default: "",
    doc: "Shell command that succeeds while the program works. Use at most one of check, check_tcp and check_http. Without a health check, the program counts as ready one second after its start.",
  },
  checkTcp: {
    type: text(256),
    default: "",
    doc: "Port, or address:port, that accepts connections while the program works.",
  },
  checkHttp: {
    type: text(2048),
    default: "",
    doc: "URL that returns a status from 200 to 399 while the program works. Proxies are not used.",
  },
  checkEveryMs: {
    type: durationMs(100, 3_600_000),
    default: 5000,
    doc: "Time between two checks. Until the program is ready, it is checked at least once a second.",
  },
  checkTimeoutMs: {
    type: durationMs(100, 60_000),
    default: 5000,
    doc: "A health check fails if it takes longer than this.",
  },
  checkFailures: {
    type: integer(1, 100),
    default: 3,
    doc: "Failed checks in a row after which the program is no longer ready.",
  },
  restartMinMs: {
    type: durationMs(10, 3_600_000),
    default: 1000,
    doc: "Delay before the first restart. The delay doubles with each restart, and is reset once the program has run for a minute.",
  },
  restartMaxMs: { type: durationMs(10, 3_600_000), default: 60_000, doc: "Maximum delay before a restart." },
  stopSignal: {
    type: choice(...signalNames),
    default: "SIGTERM",
    doc: "Signal that stops the program and its child processes.",
  },
  stopTimeoutMs: {
    type: durationMs(100, 8000),
    default: 5000,
    doc: "Time from `stop_signal` to SIGKILL. When the agent ends, all programs must stop within a total of eight seconds.",
  },
  signals: {
    type: pairs(),
    default: {},
    doc: 'Signals to pass on from the agent to the program: `{"SIGHUP": "SIGUSR2"}`. Only SIGHUP, SIGUSR1 and SIGUSR2 can be passed on. By default none is passed on, because these signals end a program that does not handle them.',
  },
} as const;

export const processOptions = {
  programs: {
    type: records(programOptions, 32),
    default: [],
    doc: "The programs. They start in this order, each when the previous one is ready, and stop in reverse order.",
  },
  readyTag: {
    type: text(64),
    default: "ready",
    doc: "Tag of this node that is `true` while all programs are ready, and `false` otherwise. Empty: no tag.",
  },
} as const;

export type ProcessOptions = ResolvedOptions<typeof processOptions>;
export type ProgramOptions = ResolvedOptions<typeof programOptions>;

export function checkProcessOptions({ programs }: ProcessOptions): string | undefined {
  if (programs.length === 0) return "programs: there must be one at least";
  for (const [index, program] of programs.entries()) {
    const problem = checkProgram(program);
    if (problem !== undefined) return `programs, entry ${index + 1}: ${problem}`;
  }
  if (new Set(programs.map(({ name }) => name)).size < programs.length) return "programs: two have the same name";
  return undefined;
}

export function findIgnoredOfProcess({ programs }: ProcessOptions): OptionFlaw[] {
  return findIgnoredInList("programs", programOptions, programs, ({ check, checkHttp, checkTcp, onExit }) => [
    {
      applies: check === "" && checkTcp === "" && checkHttp === "",
      names: ["checkEveryMs", "checkTimeoutMs", "checkFailures"],
      when: "without check, check_tcp or check_http",
    },
    { applies: onExit === "leave", names: ["restartMinMs", "restartMaxMs"], when: "with on_exit=leave" },
  ]);
}

function checkProgram(program: ProgramOptions): string | undefined {
  const { name, command, check, checkTcp, checkHttp, restartMinMs, restartMaxMs, signals } = program;
  if (!/^[\w.-]+$/.test(name)) return "name must be given, of letters, digits, dots, dashes and underscores";
  if (command.length === 0 || command[0] === "") return "command must have a program";
  if (command.some((word) => word.includes("\0"))) return "command must not have zero bytes";
  if ([check, checkTcp, checkHttp].filter((given) => given !== "").length > 1)
    return "at most one of check, check_tcp and check_http can be given";
  if (checkTcp !== "") {
    const endpoint = readEndpoint(checkTcp);
    if ("problem" in endpoint) return `check_tcp ${endpoint.problem}`;
  }
  if (checkHttp !== "" && !(URL.canParse(checkHttp) && /^https?:/.test(checkHttp)))
    return "check_http must be a URL that begins with http:// or https://";
  if (restartMinMs > restartMaxMs) return "restart_min must not be longer than restart_max";
  for (const [from, to] of Object.entries(signals)) {
    if (!forwardable.includes(from)) return `signals: ${from} is none of ${forwardable.join(", ")}`;
    if (!(signalNames as readonly string[]).includes(to)) return `signals: ${to} is none of ${signalNames.join(", ")}`;
  }
  return undefined;
}
