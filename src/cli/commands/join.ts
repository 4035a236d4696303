import { boolean } from "../../base/options/options.ts";
import { defineCommand, misused } from "../command.ts";
import { rpcOptions } from "../rpc-options.ts";
import { withAgent } from "../with-agent.ts";

export const joinCommand = defineCommand({
  name: "join",
  usage: "[options] address ...",
  synopsis: "Join a cluster",
  description: [
    "Make the agent join the cluster of the members at these addresses.",
    "The join succeeds if at least one member answers.",
  ],
  example: "join 10.0.0.5 web-2.example.com:7946",
  options: {
    replay: {
      type: boolean(),
      default: false,
      doc: "Deliver user events from before the join.",
      flag: "replay",
    },
    ...rpcOptions,
  },
  async run(invocation, terminal) {
    const { options, args } = invocation;
    if (args.length === 0) return misused("At least one address to join must be specified.", invocation, terminal);
    return withAgent(options, terminal, "Error joining the cluster", async (client) => {
      const joined = await client.join(args, { replay: options.replay });
      terminal.print(`Successfully joined cluster by contacting ${joined} nodes.`);
      return 0;
    });
  },
});
