import { listProcesses, type ProcessFacts, readOfProcess, signalProcess } from "../../host/processes.ts";
import { fail } from "../advice.ts";
import { defineCommand } from "../command.ts";

/** A program can start another while it is killed. */
const roundsMax = 10;

export const cleanupCommand = defineCommand({
  name: "cleanup",
  usage: "",
  synopsis: "End what a stopped agent has left, for systemd",
  description: [
    "Kill the processes that are left in the agent's systemd unit, except the scripts of `serf run`.",
    "It works only as ExecStopPost of a unit with KillMode=process, as in the shipped serf-ts.service.",
  ],
  example: "cleanup",
  options: {},
  async run(_, terminal) {
    const group = readOfProcess("self", "cgroup");
    if (terminal.environment["SERVICE_RESULT"] === undefined || !/\.service$/m.test(group))
      return fail("This command works only as ExecStopPost of a systemd service.", terminal);
    const killed = new Set<number>();
    for (let round = 0; round < roundsMax; round++) {
      const inUnit = listProcesses().filter(({ pid }) => readOfProcess(pid, "cgroup") === group);
      const left = leftovers(inUnit).filter(({ pid }) => !killed.has(pid));
      if (left.length === 0) break;
      for (const { pid } of left) if (signalProcess(pid, "SIGKILL")) killed.add(pid);
    }
    return 0;
  },
});

/** `sudo` and `env -i` drop the variable of a run. Their processes still have its session, or a parent in it. */
function leftovers(processes: readonly ProcessFacts[]): ProcessFacts[] {
  const isOfRun = ({ pid }: ProcessFacts) => /(^|\0)SERF_RUN_ID=/.test(readOfProcess(pid, "environ"));
  const spared = new Set(processes.filter((one) => one.pid === process.pid || isOfRun(one)));
  // The loop also visits what it adds.
  for (const kept of spared)
    for (const one of processes) if (one.session === kept.session || one.parent === kept.pid) spared.add(one);
  return processes.filter((one) => !spared.has(one));
}
