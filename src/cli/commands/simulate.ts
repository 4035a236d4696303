import { messageOf } from "../../base/errors.ts";
import { adviseOnNodeCount } from "../advice.ts";
import { defineCommand, misused } from "../command.ts";
import { simulateOptions } from "../simulate/options.ts";

export const simulateCommand = defineCommand({
  name: "simulate",
  usage: "[options]",
  synopsis: "Simulate a cluster to test settings",
  description: [
    "Simulate a whole cluster in virtual time, without an agent and without network traffic.",
    "The output shows how fast nodes join, failures are detected and events spread, and how much traffic a node sends.",
    "With -scenario, the command runs a scenario from a file and checks every node. The exit code is 1 if a check fails. Ctrl-C stops the run, prints the results so far and exits with code 130.",
  ],
  example: "simulate -nodes 200 -profile lan -loss 5% -kill 10 -event",
  wordAdvice: adviseOnNodeCount,
  options: simulateOptions,
  async run(invocation, terminal) {
    const { options, given, args } = invocation;
    if (args.length > 0) return misused(`Unexpected argument: ${args[0]}`, invocation, terminal);
    try {
      const { simulate } = await import("../simulate/simulate.ts");
      return await simulate(options, "seed" in given, terminal);
    } catch (error) {
      // Compare the name, because the simulator's bundle has its own copy of SerfError, for which `instanceof` fails.
      const isMistake = error instanceof Error && error.name === "SerfError";
      terminal.printError(isMistake ? error.message : `Error simulating: ${messageOf(error)}`);
      return 1;
    }
  },
});
