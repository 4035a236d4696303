import { setTimeout as sleep } from "node:timers/promises";
import { originOf } from "../../host/processes/process-origin.ts";
import {
  holdOutputs,
  isRunning,
  listProcesses,
  type ProcessFacts,
  readOfProcess,
  signalProcess,
} from "../../host/processes/processes.ts";
import { fail } from "../advice.ts";
import { defineCommand } from "../command.ts";

/** A program can start another while it is killed. */
const roundsMax = 10;
/** The time from SIGTERM to SIGKILL, as at a handler's time limit. The unit's TimeoutStopSec must be longer. */
const graceMs = 5_000;
const pollMs = 50;

/** This can run as root. So it reads only /proc, and only the control group decides which processes it may signal. */
export const cleanupCommand = defineCommand({
  name: "cleanup",
  usage: "",
  synopsis: "End what a stopped agent has left, for systemd",
  description: [
    "End the processes that are left in the agent's systemd unit, except those that `serf run` has started. They get SIGTERM, and SIGKILL after 5 seconds.",
    "It works only as ExecStopPost of a unit with KillMode=process, as in the shipped serf-ts.service.",
  ],
  example: "cleanup",
  options: {},
  async run(_, terminal) {
    const group = readOfProcess("self", "cgroup");
    if (terminal.environment["SERVICE_RESULT"] === undefined || !/\.service$/m.test(group))
      return fail("This command works only as ExecStopPost of a systemd service.", terminal);
    const isInUnit = ({ pid }: ProcessFacts) => readOfProcess(pid, "cgroup") === group;
    // Since the listing, another process may have got the id.
    const signal = (one: ProcessFacts, name: NodeJS.Signals) =>
      isRunning(one) && isInUnit(one) && signalProcess(one.pid, name);
    const first = leftovers(listProcesses().filter(isInUnit), []);
    const findLeft = () => leftovers(listProcesses().filter(isInUnit), first);

    const asked = first.filter(mayTerminate);
    // The agent was the reader of their output. Without one, a shell dies of printing "Terminated" before its trap runs.
    for (const { pid } of asked) holdOutputs(pid);
    for (const one of asked) signal(one, "SIGTERM");
    const killMs = performance.now() + graceMs;
    while (findLeft().some(mayTerminate) && performance.now() < killMs) await sleep(pollMs);

    const killed = new Set<number>();
    for (let round = 0; round < roundsMax; round++) {
      const left = findLeft().filter(({ pid }) => !killed.has(pid));
      if (left.length === 0) break;
      for (const one of left) if (signal(one, "SIGKILL")) killed.add(one.pid);
    }
    return 0;
  },
});

/** Root may end every process, and another user only their own. So a restart spares the programs of `sudo`. */
function mayTerminate({ pid }: ProcessFacts): boolean {
  const [, effectiveUser] = /^Uid:\s+\d+\s+(\d+)/m.exec(readOfProcess(pid, "status")) ?? [];
  return [0, Number(effectiveUser)].includes(process.geteuid?.() ?? 0);
}

/**
 * Processes can lack a mark, for example after an upgrade. Those of a run then have its variable, its session or a
 * parent in it. A daemon that has also lost the unit's variable may be of a run, and stays. Those found
 * `earlier` still count after their relatives have exited.
 */
function leftovers(processes: readonly ProcessFacts[], earlier: readonly ProcessFacts[]): ProcessFacts[] {
  const has = (pid: number, variable: string) => `\0${readOfProcess(pid, "environ")}`.includes(`\0${variable}=`);
  const isOfRun = ({ pid }: ProcessFacts) => originOf(pid) === "run" || has(pid, "SERF_RUN_ID");
  const isOfAgent = ({ pid }: ProcessFacts) => originOf(pid) === "agent" || has(pid, "INVOCATION_ID");
  const isKnown = ({ pid, started }: ProcessFacts) => earlier.some((one) => one.pid === pid && one.started === started);
  const askers = findAskers(processes);
  const spared = withRelatives(processes, (one) => one.pid === process.pid || isOfRun(one) || askers.has(one));
  return [...withRelatives(processes, (one) => isOfAgent(one) || isKnown(one))].filter((one) => !spared.has(one));
}

/** A handler that waits for this very stop may be halfway through an upgrade. Returns its `systemctl` and the ancestors. */
function findAskers(processes: readonly ProcessFacts[]): Set<ProcessFacts> {
  const asks = ([program = "", ...words]: string[]) =>
    /(^|\/)systemctl$/.test(program) && words.some((word) => word.startsWith("serf"));
  const found = new Set(processes.filter(({ pid }) => asks(readOfProcess(pid, "cmdline").split("\0"))));
  for (const known of found) for (const one of processes) if (one.pid === known.parent) found.add(one);
  return found;
}

function withRelatives(processes: readonly ProcessFacts[], selects: (one: ProcessFacts) => boolean): Set<ProcessFacts> {
  const found = new Set(processes.filter(selects));
  // The loop also visits what it adds.
  for (const known of found)
    for (const one of processes) if (one.session === known.session || one.parent === known.pid) found.add(one);
  return found;
}
