/** `serf demo`, as an ordinary user would start it. Each test has a network of its own, with the default ports. */

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { shellQuote } from "../../../src/base/text/shell-quote.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { canOpenShellSession } from "../../support/system/shell-session.ts";
import { waitFor } from "../../support/wait-for.ts";
import { openShell } from "./demo-shell.ts";

const sandbox = useSandbox();

async function startOnTerminal() {
  const shell = await openShell(sandbox);
  await shell.run(
    "mkfifo keys; exec 7<>keys; { script -qfec 'serf demo' /dev/null; echo \"exit $?\"; } <keys >out 2>&1 &",
  );
  await shell.printed(/web-3 +alive +1\.0 +▇/);
  return { shell, press: (key: string) => shell.run(`printf '${key}' >&7`) };
}

// A wait must end before its test does, because only its error shows the screen.
describe.skipIf(!canOpenShellSession())("serf demo", { timeout: 240_000 }, () => {
  test("-once fails at a step that does not have its expected result", async () => {
    const shell = await openShell(sandbox);
    await shell.run('{ serf demo -once; echo "exit $?"; } >out 2>&1 &');
    await shell.printed(/All three serve/);
    writeFileSync(join(shell.demoFolder(), "web-1/deploy.sh"), "echo out of disk; exit 3");
    await shell.printed(/^exit \d+/m);
    expect(shell.output()).toMatch(/^ok {2}event.*the step "deploy" has failed.*web-1 \| out of disk.*^exit 1$/ms);
    expect(shell.remains()).toEqual([]);
  });

  test("on a terminal, keys and commands act on the cluster, and the view counts real requests", async () => {
    const { press, shell } = await startOnTerminal();
    const serf = (words: string) => shell.run(`NODE_DISABLE_COMPILE_CACHE=1 serf ${words}`);
    expect((await serf("members")).match(/ alive /g)).toHaveLength(4);
    expect((await serf("query -timeout=2s hello")).match(/Hello from \S+/g)).toHaveLength(4);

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

  test("each key works, pasted text presses none, and a deploy ends after the kill and revival of its member", async () => {
    const { press, shell } = await startOnTerminal();
    const shopPorts = async () => (await shell.run("serf services")).match(/(?<=web-1 +127.0.0.1:)\d+/g);
    const deployEnded = () => expect.poll(() => shell.remains().filter((one) => one.includes("deploy"))).toEqual([]);
    // The demo refuses the key until it has noticed that the last deploy's process has ended.
    const startDeploy = async (): Promise<string> => {
      const from = shell.output().length;
      await press("d");
      const answer = /\$ serf deploy shop (\S+)\s|Wait until the last deploy/;
      const [, version] = await waitFor(() => answer.exec(shell.output().slice(from)) ?? false, { what: `${answer}` });
      return version ?? startDeploy();
    };
    await press("serf query backup");
    expect(await shopPorts()).toHaveLength(1);
    await press("e");
    await shell.printed(/shows "10% off"/);
    expect(shell.output().match(/\$ \S+ \S+/g)).toEqual([expect.stringMatching(/serf\S* event$/)]);
    await press("b");
    await shell.printed(/1 failed: web-1/);
    await deployEnded();
    await startDeploy();
    await shell.printed(/web-1 +alive +1\.1/);
    await press("k");
    await shell.printed(/web-1 +failed +1/);
    const ports = await shopPorts();
    await press("r");
    // The deploy continues or fails, depending on the step that the kill has hit.
    await deployEnded();
    await expect.poll(() => shell.run("serf services")).toMatch(/web-1 +\S+ +up/);
    expect(ports).toEqual(expect.arrayContaining((await shopPorts())!));
    await shell.printed(new RegExp(`(\\s+web-\\d +alive +${await startDeploy()} +▇.*){3}`));
    await press("q");
    await shell.printed(/exit 0/);
  });

  test("a member that has missed a deploy catches up, and no visitor gets its old version", async () => {
    const { press, shell } = await startOnTerminal();
    await press("k");
    await shell.printed(/web-1 +failed/);
    await press("d");
    await shell.printed(/2 ok: web-2, web-3/);
    await shell.run("while sleep 0.05; do curl -sS 127.0.0.1:8080; done >answers 2>&1 &");
    await press("r");
    await shell.printed(/behind, gets no requests.*(\s+web-\d +alive +1\.1 +▇[^\n]*){3}/s);
    await expect.poll(() => shell.run("cat answers")).toContain("web-1");
    expect((await shell.run("sort -u answers")).trim().split(/\r?\n/)).toEqual(
      ["web-1", "web-2", "web-3"].map((name) => `shop 1.1 on ${name}`),
    );
  });

  test("a deploy works on a member that was killed while it removed its old version", async () => {
    const { press, shell } = await startOnTerminal();
    await press("k");
    await shell.printed(/web-1 +failed/);
    // The agent deletes a plugin's file first, and the shop deregisters after that.
    rmSync(join(shell.demoFolder(), "web-1/plugins/shop.json"));
    await press("r");
    await expect.poll(() => shell.run("serf services")).toMatch(/web-1 +\S+ +down/);
    await shell.printed(/web-1 +failed.*web-1 +alive/s);
    expect(await shell.run("NODE_DISABLE_COMPILE_CACHE=1 serf deploy -node=web-1 shop 1.1")).toContain("1 ok: web-1");
    expect((await shell.run("serf services")).match(/web-1 .*/g)).toEqual([
      expect.stringMatching(/ up .*version=1\.1/),
    ]);
  });

  test.each([
    ["serf dev -nodes 2 &", /Started 2 nodes/],
    ["timeout 100 serf demo &", /The keys need a terminal/],
  ])("%s runs in the background of a terminal, and SIGINT ends it", async (line, started) => {
    const shell = await openShell(sandbox);
    const job = `set -m; ${line} until [ -e enough ]; do sleep 0.1; done; kill -INT $!; wait $!; echo "exit $?"`;
    await shell.run(`sleep 200 | script -qfec ${shellQuote(`bash -c ${shellQuote(job)}`)} /dev/null >out 2>&1 &`);
    await shell.printed(started);
    await shell.run("touch enough");
    await shell.printed(/exit 0/);
  });

  test("the demo names an agent that the user has started with its files", async () => {
    const shell = await openShell(sandbox);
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
    const shell = await openShell(sandbox);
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
      const shell = await openShell(sandbox);
      await shell.run("mount -t tmpfs none /var/lib && mkdir /var/lib/serf; serf demo >out 2>&1 &");
      await shell.printed(/serf members -rpc-addr=127.0.0.1:7374/);
      expect(await shell.run("serf members")).toContain("connection refused");
    },
  );
});
