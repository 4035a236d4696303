/** Builds and runs the containers of the README, and then gives a shell in which its other commands work. */

import { eventually } from "../shared/hosts.ts";
import { openMachine } from "./machine.ts";
import { readSteps, Session } from "./session.ts";

const machine = await openMachine();
const session = new Session(machine);
for (const signal of ["SIGINT", "SIGTERM"] as const)
  process.once(signal, () => void machine.close().finally(() => process.exit(1)));
try {
  for (const { section, command, shown } of readSteps(machine)) {
    if (section === "Scale up") break;
    console.log(`$ ${command}`);
    // Servers need a moment, and the proxy answers with an error until the others are ready.
    const answer = async () => {
      const output = await session.type(command);
      return output.startsWith(shown.split(" ")[0] ?? "") ? output : false;
    };
    const isRequest = command.startsWith("curl ");
    console.log(await (isRequest ? eventually(`the output of ${command}`, answer) : session.type(command)));
  }
  console.log("This shell knows $dns_server_ip. The containers end with it.");
  await session.shell();
} finally {
  await machine.close();
}
