/** The README's first command, from its start to its end. */

import { describe, expect, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";
import { canOpenShellSession } from "../../support/system/shell-session.ts";
import { openShell } from "./demo-shell.ts";

const sandbox = useSandbox();

describe.skipIf(!canOpenShellSession())("serf demo", () => {
  test("-once plays each step beside programs that have its ports, reaches none of them, and leaves nothing", async () => {
    const shell = await openShell(sandbox);
    const squatter = `for (const port of [7373, 7380, 7946, 7962, 8080])
      require("net").createServer(() => console.log("reached", port)).listen(port, "127.0.0.1", () => console.log("at", port))`;
    await shell.run(`'${process.execPath}' -e '${squatter}' >squatter &`);
    await shell.run("until grep -q 8080 squatter; do sleep 0.1; done");
    const inherited = "SERF_RPC_ADDR=127.0.0.1:7373 SERF_RETRY_JOIN=127.0.0.1:7946 SERF_RPC_AUTH=key SERF_ROLE=x";
    await shell.run(`{ ${inherited} serf demo -once; echo "exit $?"; } >out 2>&1 &`);
    await shell.printed(/^exit \d+/m);
    const output = shell.output();
    expect(output).toMatch(/^exit 0$/m);
    expect(output.match(/(?<=^ok {2})[a-z ]+/gm)).toEqual(["kill", "revive", "event", "deploy", "broken version"]);
    expect(output.match(/^Port .*/gm)).toEqual([
      "Port 8080 is taken, so the shop uses 8081.",
      "Port 7380 is taken, so the dashboard uses 7381.",
      "Port 7373 is taken, so the agent for commands uses 7374.",
      "Port 7962 is taken, so web-1 uses 7963.",
    ]);
    expect(output).toMatch(/^\$ \S*serf deploy -rpc-addr=127.0.0.1:7374 shop 1.1$/m);
    expect(await shell.run("cat squatter")).not.toContain("reached");
    expect(shell.remains()).toEqual([]);
  });
});
