import { boolean } from "../../base/options/options.ts";
import { defineCommand, misused } from "../command.ts";
import { warnIfNotJoined } from "../not-joined.ts";
import { rpcOptions } from "../rpc-options.ts";
import { withAgent } from "../with-agent.ts";

export const forceLeaveCommand = defineCommand({
  name: "force-leave",
  usage: "[options] name",
  synopsis: "Mark a failed member as left",
  description: [
    "Mark a failed member as left, so that agents stop trying to reconnect to it.",
    "Use it for a machine that will not come back. serf keys then no longer waits for that member, even if it has left by itself. If the member is still alive, it stays in the cluster, and the command says so on standard error. An unknown name is not an error.",
  ],
  example: "force-leave web-3",
  argument: "members",
  options: {
    prune: {
      type: boolean(),
      default: false,
      doc: "Also remove the member from the member list immediately.",
      flag: "prune",
    },
    ...rpcOptions,
  },
  async run(invocation, terminal) {
    const { options, args } = invocation;
    const [name] = args;
    if (name === undefined || args.length > 1) {
      return misused("A node name must be specified to force leave.", invocation, terminal);
    }
    return withAgent(options, terminal, "Error force leaving", async (client) => {
      const members = await client.members();
      await client.forceLeave(name, { prune: options.prune });
      if (members.every((member) => member.name !== name)) {
        const effect = options.prune ? " If this agent still knew a balancer of that name, it has forgotten it." : "";
        terminal.printError(`No member named ${JSON.stringify(name)}.${effect}`);
      }
      if ((await client.members()).some((member) => member.name === name && member.status === "alive"))
        terminal.printError(
          `${JSON.stringify(name)} is alive, so it stays a member. To remove it, run "serf leave" there.`,
        );
      await warnIfNotJoined(client, terminal);
      return 0;
    });
  },
});
