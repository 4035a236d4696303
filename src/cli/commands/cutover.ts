import { defineCommand } from "../command.ts";
import { rpcOptions } from "../rpc-options.ts";
import { runAsDeployStep } from "../run/deploy-step.ts";

export const cutoverCommand = defineCommand({
  name: "cutover",
  usage: "[options]",
  synopsis: "In a deploy's script: move requests to the new instances",
  description: [
    "Wait until a deploy's new instances pass their health checks and get requests from the load balancers. Then drain the old instances and print their IDs.",
    'Call it in the script of a service that is in "start_first". Then stop the instances that it prints, one ID on each line. On a first deploy it prints nothing.',
    "With exit code 1, the old instances serve: stop the new ones. With exit code 2, both may get requests: stop none, and repeat the deploy.",
  ],
  example: "cutover",
  options: rpcOptions,
  run: ({ options }, terminal) =>
    runAsDeployStep("cutover", options, terminal, async ({ cutover, say, service }) => {
      if ((await cutover().readStatus()).plan === undefined)
        throw new Error(`${service} is not in "start_first" of this handler. Add it there, and reload the agent`);
      const result = await cutover().perform();
      if (result.kind !== "done") {
        say(`The cutover has failed: ${result.reason}`);
        return result.kind === "failed" ? 1 : 2;
      }
      for (const id of result.oldIds) terminal.print(id);
      return 0;
    }),
});
