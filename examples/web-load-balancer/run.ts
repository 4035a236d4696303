/** Starts `ha`, `s1` and `s2`, and opens a shell: with `docker` and `curl`, or a small one for network namespaces. */

import { openTerminal } from "../shared/terminal.ts";
import { Lab } from "./lab.ts";

const lab = await Lab.open();
const { engine, title } = lab.machines;
for (const signal of ["SIGINT", "SIGTERM"] as const)
  process.once(signal, () => void lab.machines.close().finally(() => process.exit(1)));
try {
  await lab.start("ha", "s1", "s2");
  console.log(`ha, s1 and s2 run in ${title}. Ctrl-D stops them all. Try:`);
  console.log("  curl http://localhost/\n  curl 'http://localhost:1936/;csv'");
  if (engine === undefined) await openPrompt();
  else {
    console.log(
      "  docker stop s1\n  docker start s1\n  docker run -d --name s3 -h s3 lab\n  docker exec ha serf members",
    );
    await engine.shell();
  }
} finally {
  await lab.machines.close();
}

/** Runs `start NAME`, `stop NAME` and `kill NAME`, and all other lines on the load balancer. */
async function openPrompt(): Promise<void> {
  console.log("  stop s1\n  start s1\n  start s3\n  serf members");
  const terminal = openTerminal("ha> ");
  terminal.prompt();
  for await (const line of terminal.lines) {
    const [word, name = ""] = line.trim().split(/\s+/);
    try {
      if (word === "start" || word === "stop" || word === "kill") await lab[word](name);
      else process.stdout.write(await lab.machines.run("ha", "sh", "-c", line));
    } catch (error) {
      console.log(error instanceof Error ? error.message : error);
    }
    terminal.prompt();
  }
}
