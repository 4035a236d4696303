/** The text of `serf services`, which scripts split into columns. */

import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { runCommandLine } from "../../../src/cli/command-line.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { waitFor } from "../../support/wait-for.ts";

async function start(options: Parameters<typeof createAgent>[0]) {
  const agent = await createAgent({ nodeName: "a", bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", ...options });
  onTestFinished(() => agent.shutdown());
  const serf = (...args: string[]) => commandHere(args, { SERF_RPC_ADDR: agent.rpcAddress });
  const screen = { write: () => {}, onKey: () => () => {} };
  const onTerminal = (...args: string[]) =>
    commandHere(args, { SERF_RPC_ADDR: agent.rpcAddress, NO_COLOR: "1" }, screen);
  return { agent, onTerminal, serf };
}

test.each(["0", "2"])("the line of a plain service ends with its health on a member of weight %s", async (weight) => {
  const { serf } = await start({ tags: { weight, "svc.db": "81:up" }, services: ["web:80"] });
  const stdout = "db   a  127.0.0.1:81  up\nweb  a  127.0.0.1:80  unchecked\n";
  expect(await serf("services")).toEqual({ code: 0, stdout, stderr: "" });
});

test("only the reason of maintenance follows the health of a plain service, also after its member fails", async () => {
  const a = await start({ profile: "local" });
  const b = await start({ nodeName: "b", services: ["web:80"], startJoin: [`127.0.0.1:${a.agent.bound.port}`] });
  const untilListed = (stdout: string) =>
    waitFor(async () => expect(await a.serf("services", "web")).toMatchObject({ code: 1, stdout }), { what: stdout });
  await b.serf("maint", "-enable", "-reason=new disk");
  await untilListed("web  b  127.0.0.1:80  maintenance  new disk\n");
  await b.agent.shutdown();
  await untilListed("web  b  127.0.0.1:80  failed  new disk\n");
});

test("the line of a plain service ends with its health while its agent restarts", async () => {
  const a = await start({ profile: "local" });
  const b = await start({ nodeName: "b", services: ["web:80"], startJoin: [`127.0.0.1:${a.agent.bound.port}`] });
  b.agent.serf.setTags({ ...b.agent.serf.localMember.tags, "serf.restarting": "" }, () => {});
  await waitFor(() => a.agent.serf.member("b")?.tags["serf.restarting"] === "", { what: "the announcement" });
  await b.agent.shutdown();
  await waitFor(() => a.agent.serf.member("b")?.status === "failed", { what: "the failure" });
  expect((await a.serf("services", "-format=json")).stdout).toContain('"restarting"');
  expect((await a.serf("services")).stdout).toBe("web  b  127.0.0.1:80  failed\n");
});

test("an instance with settings of its own adds nothing to the line of a plain one beside it", async () => {
  const { serf } = await start({ tags: { weight: "2" }, services: ["web:80", { name: "web", id: "x", port: 81 }] });
  expect((await serf("services")).stdout).toBe(
    "web  a  127.0.0.1:80  unchecked\nweb  a  127.0.0.1:81  unchecked  id=x weight=2\n",
  );
});

test("on a terminal, a note on standard error names the plain services that get no requests", async () => {
  const { agent } = await start({ tags: { weight: "0" }, services: ["web:80"] });
  const [lines, notes]: [string[], string[]] = [[], []];
  await runCommandLine(["services"], {
    environment: { SERF_RPC_ADDR: agent.rpcAddress },
    print: (line) => void lines.push(line),
    printError: (line) => void notes.push(line),
    flushed: () => Promise.resolve(),
    onInterrupt: () => {},
    screen: { write: () => {}, onKey: () => () => {} },
  });
  expect(lines.join("\n")).toMatch(/unchecked$/);
  expect(notes).toEqual(["web on a: weight=0  (gets no requests)"]);
});

test("the version has its own column on a terminal, and stays among the tags in a pipe", async () => {
  const shop = { name: "shop", id: "x", port: 81, tags: { version: "1.2" } };
  const { onTerminal, serf } = await start({ services: ["db:80", shop] });
  expect((await onTerminal("services")).stdout.split("\n")).toEqual([
    "SERVICE  NODE  ADDRESS       HEALTH     VERSION",
    "db       a     127.0.0.1:80  unchecked",
    "shop     a     127.0.0.1:81  unchecked  1.2      id=x",
    "",
  ]);
  expect((await serf("services", "shop")).stdout).toBe("shop  a  127.0.0.1:81  unchecked  id=x version=1.2\n");
});

/** Starts the agent "a", and a member "b" with these options. Resolves to "a" when "b" has failed. */
async function startWithFailed(options: Parameters<typeof start>[0]) {
  const a = await start({ profile: "local" });
  const b = await start({ nodeName: "b", startJoin: [`127.0.0.1:${a.agent.bound.port}`], ...options });
  await expect.poll(async () => (await a.serf("services")).stdout).toContain("unchecked");
  await b.agent.shutdown();
  await waitFor(() => a.agent.serf.member("b")?.status === "failed", { what: "the failure" });
  return a;
}

test("a terminal names a common cause once, and a pipe repeats it", async () => {
  const tags = { "svc.web": "80:down" };
  const { agent, onTerminal, serf } = await start({ tags });
  await start({ nodeName: "b", tags, startJoin: [`127.0.0.1:${agent.bound.port}`] });
  await waitFor(() => agent.serf.member("b") !== undefined, { what: "b to join" });
  expect.soft((await onTerminal("services", "-detailed")).stderr).toContain("(check fails on a, b)");
  expect.soft((await onTerminal("doctor")).stdout).toContain("(check fails on a, b)");
  expect((await serf("doctor")).stdout).toContain("(check fails on a, b)");
});

const withList = { services: [{ name: "web", id: "x", port: 80 }] };

test.each([
  ["would have announced a balancer", withList, "no balancer routes to it"],
  ["may be HashiCorp Serf", { services: ["web:80"] }, "b cannot confirm that"],
  [
    "may lack the room to announce a balancer",
    { ...withList, tags: { long: "x".repeat(300) } },
    "b cannot confirm that",
  ],
])("the routes of a failed member that %s", { timeout: 60_000 }, async (_, options, wanted) => {
  const { onTerminal, serf } = await startWithFailed(options);
  expect((await onTerminal("services", "-detailed")).stdout).toContain(wanted);
  // Scripts get the released answer.
  expect((await serf("services", "-detailed")).stdout).toContain("b cannot confirm that");
  expect(JSON.parse((await onTerminal("services", "-detailed", "-format=json")).stdout).unconfirmed).toEqual(["b"]);
});
