/** Starts the pipeline, and opens a shell on its master. */

import { openEngineOrHosts } from "./machines.ts";
import { Pipeline } from "./pipeline.ts";

const pipeline = await Pipeline.create(await openEngineOrHosts());
let isShellOpen = false;
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
  process.on(signal, () => {
    // Ctrl-C is for the programs in the shell.
    if (signal !== "SIGINT" || !isShellOpen) void pipeline.close().finally(() => process.exit(1));
  });

try {
  await pipeline.start();
  console.log(`A shell on the master (${pipeline.machines.title}). "exit" ends all machines. Try:

  serf event role-check; sleep 1; grep -h "role is" $LOGS/*
  serf event compile "hello|git://git/hello.git"
  curl http://serve/hello/
`);
  isShellOpen = true;
  await pipeline.machines.shell("master");
} finally {
  await pipeline.close();
}
