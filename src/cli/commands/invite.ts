import { defineCommand } from "../command.ts";
import { rpcOptions } from "../rpc-options.ts";
import { formatInvitation } from "../setup/invite/invitation.ts";
import { createInvitation } from "../setup/invite/invite.ts";
import { withAgent } from "../with-agent.ts";

export const inviteCommand = defineCommand({
  name: "invite",
  usage: "[options]",
  synopsis: "Print the line with which another machine joins",
  description: [
    'Print an invitation to this agent\'s cluster, for "serf init -invite" on a new machine.',
    "The command refuses if the agent has seeds other than itself, and has not joined them.",
    "The invitation is a secret, because it contains the cluster's encryption key. The invitation works for any number of machines, until that key changes.",
    "The invitation also contains the addresses of up to three machines to join, and two options that all members share: `label`, which keeps clusters apart, and `profile`, which sets the timing of gossip.",
  ],
  example: "invite | ssh root@web-2 serf init -invite -",
  options: rpcOptions,
  // Errors go to standard error, because the next program of a pipe would take them for an invitation.
  run: ({ options }, terminal) =>
    withAgent(options, { ...terminal, print: terminal.printError }, "Cannot invite", async (client) => {
      const warn = (warning: string) => terminal.printError(`Warning: ${warning}`);
      terminal.print(formatInvitation(await createInvitation(client, warn)));
      return 0;
    }),
});
