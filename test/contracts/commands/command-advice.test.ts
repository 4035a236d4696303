/** The next step that a command names after a mistake which only an agent can reveal. */

import { expect, test } from "vitest";
import { runCommandLine } from "../../../src/cli/command-line.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { startSites } from "../deploys/deploy-cluster.ts";

test("a command that finds nothing names the likely mistake on standard error", async () => {
  const { agents, client, command, order } = await startSites("true");
  await commandHere(["register", "api:81"], { SERF_RPC_ADDR: agents[1]!.rpcAddress });
  await expect.poll(() => client.services("api")).toHaveLength(1);
  const list = "Use a regular expression: '(web-1|web-2)'";
  const pattern = "Use a regular expression: 'web-.*'";
  const shop = 'Did you mean "shop"?';
  const there = "This command acts only on the agent that it connects to. Run it on that member.";
  const cases: readonly (readonly [typed: string, code: number, advice: string])[] = [
    ["deploy -node web-1,web-2 shop 1", 1, list],
    ["deploy -node web-* shop 1", 1, pattern],
    ["deploy -tag role=web,db shop 1", 1, "Use a regular expression: '(web|db)'"],
    ["run -node web-* job", 1, pattern],
    ["run -list -node web-*", 0, pattern],
    ["members -name web-1,web-2", 0, `No members match.\n${list}`],
    ["wait -timeout 0 -name web-*", 1, pattern],
    ["deploy shpo 1.2", 1, shop],
    ["deploy -dry-run -format=json shpo 1.2", 1, shop],
    ["run -service shpo job", 1, shop],
    ["wait -timeout 0 -service shpo", 1, shop],
    ["services list", 1, 'No member has the service "list". Omit "list" to list them all.'],
    ["maint -enable -service api", 1, there],
    ["maint -service api", 0, there],
    ["deregister api", 1, there],
    ["keys -install=secret", 1, 'Use a key from "serf keygen".'],
    // These have no mistake to name.
    ["deploy -node db-.* shop 1", 1, ""],
    ["deploy wiki 1", 1, ""],
    ["maint -service shop", 0, ""],
    ["wait -timeout 0 -members 3 -service shop", 1, ""],
    ["wait -name web-*1", 0, ""],
    ["run jop", 1, ""],
  ];
  for (const [typed, code, advice] of cases) {
    const result = await command(...typed.split(" "));
    expect([typed, result.code, result.stderr.trimEnd()]).toEqual([typed, code, advice]);
  }
  expect((await command("run", "ls -l")).stderr).toMatch(/^A run starts a handler, not a command\./);
  expect((await command("query", "-timeout=50ms", "-node=web-1,web-2", "x")).stderr).toContain("one -node for each");
  expect((await command("deploy", "-node=web-*", "shop", "1")).stdout).not.toContain("first instance");
  expect(order()).toEqual([]);
  expect((await command("run", "-node=(web-1|web-2)", "job")).stdout).toContain("2 ok: web-1, web-2");
});

test("serf wait on a terminal ends with Ready if it has shown a wait", async () => {
  const { agents, client } = await startSites("true", 1);
  const screen = { write() {}, onKey: () => () => {} };
  const wait = () => commandHere(["wait", "-tag=late=1"], { SERF_RPC_ADDR: agents[0]!.rpcAddress }, screen);
  const shown: string[] = [];
  const code = await runCommandLine(["wait", "-tag=late=1"], {
    environment: { SERF_RPC_ADDR: agents[0]!.rpcAddress },
    screen,
    print: (line) => void shown.push(line),
    printError(line) {
      if (shown.push(line) === 1) void client.updateTags({ late: "1" });
    },
    flushed: async () => {},
    onInterrupt() {},
  });
  expect([code, shown]).toEqual([0, ["Waiting: 0 of 1 members with late=1 are alive", "Ready."]]);
  expect(await wait()).toEqual({ code: 0, stdout: "", stderr: "" });
});
