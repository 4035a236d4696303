/** `serf demo`, as an ordinary user would start it. Each test has a network of its own, with the default ports. */

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { shellQuote } from "../../../src/base/text/shell-quote.ts";
import { listProcesses, readOfProcess } from "../../../src/host/processes/processes.ts";
import { programOf } from "../../support/agents/serf-command.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { canOpenShellSession, ShellSession } from "../../support/system/shell-session.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();

/** A shell whose home and temporary folder are empty. `serf` is in its PATH. */
async function openShell() {
  const folder = await sandbox.folder();
  const [home, temporary] = [join(folder, "home"), join(folder, "it's $temporary")];
  for (const path of [home, temporary]) mkdirSync(path, { mode: 0o700 });
  const launcher = `#!/bin/sh\nexec ${programOf("ours").map(shellQuote).join(" ")} "$@"\n`;
  writeFileSync(join(folder, "serf"), launcher, { mode: 0o755 });
  const shell = new ShellSession(folder);
  onTestFinished(() => shell.close());
  await shell.run(`unset XDG_CACHE_HOME; export HOME=${home} TMPDIR=${shellQuote(temporary)} PATH=${folder}:$PATH`);
  await shell.run(": >out");
  const output = () => stripVTControlCharacters(readFileSync(join(folder, "out"), "utf8"));
  return {
    run: (command: string) => shell.run(command),
    output,
    printed: (pattern: RegExp) =>
      waitFor(() => pattern.test(output()), { what: `${pattern}`, deadlineMs: 100_000 }).catch((cause) => {
        throw new Error(output().slice(-3_000), { cause });
      }),
    demoFolder: () => join(temporary, readdirSync(temporary)[0]!),
    /** The files and processes of the demo. */
    remains: () => [
      ...[home, temporary].flatMap((path) => readdirSync(path)),
      ...listProcesses()
        .filter(({ pid }) => readOfProcess(pid, "environ").includes(`XDG_CACHE_HOME=${temporary}`))
        .map(({ pid }) => readOfProcess(pid, "cmdline")),
    ],
  };
}

describe.skipIf(!canOpenShellSession())("serf demo", () => {
  test("-once plays each step beside programs that have its ports, reaches none of them, and leaves nothing", async () => {
    const shell = await openShell();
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

  test("-once fails at a step that does not have its expected result", async () => {
    const shell = await openShell();
    await shell.run('{ serf demo -once; echo "exit $?"; } >out 2>&1 &');
    await shell.printed(/All three serve/);
    writeFileSync(join(shell.demoFolder(), "web-1/deploy.sh"), "echo out of disk; exit 3");
    await shell.printed(/^exit \d+/m);
    expect(shell.output()).toMatch(/^ok {2}event.*the step "deploy" has failed.*web-1 \| out of disk.*^exit 1$/ms);
    expect(shell.remains()).toEqual([]);
  });

  test("on a terminal, keys and commands act on the cluster, and the view counts real requests", async () => {
    const shell = await openShell();
    await shell.run(
      "mkfifo keys; exec 7<>keys; { script -qfec 'serf demo' /dev/null; echo \"exit $?\"; } <keys >out 2>&1 &",
    );
    await shell.printed(/web-3 +alive +1\.0 +▇/);
    const press = (key: string) => shell.run(`printf ${key} >&7`);
    const serf = (words: string) => shell.run(`NODE_DISABLE_COMPILE_CACHE=1 serf ${words}`);
    expect((await serf("members")).match(/ alive /g)).toHaveLength(4);

    // What other members send stays text.
    await serf("event sale \"$(printf 'hi\\033[2J')\"");
    await shell.printed(/shows "hi\\x1b\[2J"/);
    for (const name of ["web-1", "web-2", "web-3"]) {
      await press("k");
      await shell.printed(new RegExp(`\\$ kill -9 \\d+ .*${name}[\\s\\S]*${name} +failed +1\\.0 .*noticed after \\d`));
    }
    await shell.printed(/requests, \d\d failed/);
    await press("k");
    await shell.printed(/No web member runs/);
    await press("r");
    await shell.printed(/\$ \S*serf agent .*web-1\/agent.json[\s\S]*web-1 +alive +1\.0 +▇{24}/);
    await press("q");
    await shell.printed(/web-load-balancer.*FIRST-SERVER.*exit 0/s);
    expect(shell.remains()).toEqual([]);
  });

  test("the demo names an agent that the user has started with its files", async () => {
    const shell = await openShell();
    await shell.run("serf demo >out 2>&1 & demo=$!");
    await shell.printed(/kill -9 \d+/);
    await shell.run(/kill -9 \d+/.exec(shell.output())![0]);
    await shell.printed(/web-1 failed/);
    await shell.run(`serf agent -config-file=${shellQuote(shell.demoFolder())}/web-1/agent.json >agent.log 2>&1 &`);
    await shell.printed(/web-1 failed.*web-1 alive/s);
    await shell.run("kill $demo; wait $demo");
    expect(shell.output()).toContain("You have started web-1 yourself");
    expect(shell.output()).not.toContain("has removed its files");
  });

  // Only root can give the shell's namespace a /proc of its own.
  test.skipIf(process.getuid?.() !== 0)("a demo that is killed during a deploy leaves nothing", async () => {
    const shell = await openShell();
    await shell.run("mount -t proc proc /proc; serf demo >out 2>&1 & demo=$!");
    await shell.printed(/The keys need a terminal/);
    await shell.run("NODE_DISABLE_COMPILE_CACHE=1 serf deploy shop 2-broken >>out 2>&1 &");
    await waitFor(() => shell.remains().some((command) => command.includes("cutover")), { what: "the cutover" });
    await shell.run("kill -9 $demo");
    await expect.poll(() => shell.remains(), { timeout: 10_000 }).toEqual([]);
  });

  test.skipIf(process.getuid?.() !== 0)(
    "the demo leaves the default port alone if the package is installed",
    async () => {
      const shell = await openShell();
      await shell.run("mount -t tmpfs none /var/lib && mkdir /var/lib/serf; serf demo >out 2>&1 &");
      await shell.printed(/serf members -rpc-addr=127.0.0.1:7374/);
      expect(await shell.run("serf members")).toContain("connection refused");
    },
  );
});
