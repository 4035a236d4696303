/** Starts the hosts, and runs on client1 what is typed. */

import { openTerminal } from "../shared/terminal.ts";
import { names, Registry } from "./registry.ts";

const registry = await Registry.create();
process.once("SIGTERM", () => void registry.close().finally(() => process.exit(1)));
try {
  for (const name of names) console.log(`${name} at ${(await registry.start(name)).address}`);
  console.log(
    `configuration of client1: ${registry.folderOf("client1")}; try: serf members, dig +short api.role.serf, stop memcache2`,
  );
  const terminal = openTerminal("client1> ");
  terminal.prompt();
  for await (const line of terminal.lines) {
    const [program = "", ...args] = line.trim().split(/\s+/);
    try {
      if (program === "start") console.log(`at ${(await registry.start(args[0] ?? "")).address}`);
      else if (program === "stop") await registry.stop(args[0] ?? "");
      else if (program === "serf") console.log((await registry.serf("client1", ...args)).trimEnd());
      else if (program !== "") console.log((await registry.host("client1").run(program, ...args)).trimEnd());
    } catch (error) {
      console.log(error instanceof Error ? error.message : error);
    }
    terminal.prompt();
  }
} finally {
  await registry.close();
}
process.exit();
