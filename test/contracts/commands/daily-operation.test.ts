/** The questions of docs/guides/OPERATION.md, and a log that is quiet while all is well. */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { historyReport } from "../../../src/plugins/built-in/dashboard/history-report.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { runDoctor } from "../../support/agents/doctor.ts";
import { startBrokenShop, startInstancePair } from "../../support/agents/instance-pair.ts";
import { askJson, serveDashboardOf } from "../../support/fakes/dashboard.ts";
import { leaseQuietAddress } from "../../support/network/quiet-address.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { startSites } from "../deploys/deploy-cluster.ts";
import { start } from "../runs/run-cluster.ts";

const sandbox = useSandbox();
const soon = { timeout: 20_000 };
const screen = { write: () => {}, onKey: () => () => {} };

async function serve(address: string, dataDirectory = "") {
  const server = await serveDashboardOf({ address, authKey: "" }, { listen: "127.0.0.1:0", pollMs: 50, dataDirectory });
  onTestFinished(server.close);
  return { ...server, lines: () => historyReport(server.history, []).json.map(({ text }) => text) };
}

/** Passes on what `change` makes of each request, or cuts the connection. Returns the variables of a command. */
async function relayTo(address: string, change: (sent: string) => string | undefined) {
  const [host, port] = address.split(":");
  const relay = createServer((socket) => {
    const agent = connect(Number(port), host);
    agent.on("error", () => {}).pipe(socket);
    socket.on("error", () => {}).on("close", () => agent.destroy());
    socket.on("data", (bytes) => {
      const changed = change(bytes.toString("latin1"));
      if (changed === undefined) socket.destroy();
      else agent.write(changed, "latin1");
    });
  });
  const relayPort = await sandbox.port();
  await once(relay.listen(relayPort, host), "listening");
  onTestFinished(() => void relay.close());
  return { SERF_RPC_ADDR: `${host}:${relayPort}` };
}

test("the command and the dashboard show the output of another member's check", async () => {
  const { client, reader } = await startInstancePair(sandbox);
  await client.register((await startBrokenShop(sandbox)).broken);
  const services = (...flags: string[]) =>
    commandHere(["services", "-detailed", ...flags], { SERF_RPC_ADDR: reader.rpcAddress });
  await expect
    .poll(async () => (await services()).stdout, soon)
    .toMatch(/ down\n {4}check: down, HTTP 503\n.*\n {6}no database\n.*no balancer routes to it\n$/s);
  const { url } = await serve(reader.rpcAddress);
  const wanted = { services: [{ checks: [{ result: "HTTP 503" }], balancers: [] }], problems: [] };
  expect(JSON.parse((await services("-format=json")).stdout)).toMatchObject(wanted);
  expect(await askJson(`${url}/v1/service-details/shop`)).toMatchObject(wanted);
});

test("the history has a deploy of the command, instances and maintenance, each once, also after a restart", async () => {
  const { agents, client, deploy } = await startSites("true", 1);
  const folder = await sandbox.folder();
  const first = await serve(agents[0]!.rpcAddress, folder);
  const steps = [
    [() => deploy("shop", "1.1"), /^shop 1.1 deploy ended: 1 ok \(by claimed:.*web-1\)$/],
    [() => client.register({ name: "shop", id: "blue", port: 81 }), /^shop\/blue on web-1 was added$/],
    [() => client.setMaintenance("blog", true, { reason: "disk" }), /^blog on web-1 is in maintenance: disk$/],
    [() => client.setMaintenance("blog", false), /^blog on web-1 is out of maintenance$/],
    [() => client.deregister("shop", { id: "blue" }), /^shop\/blue on web-1 was removed$/],
  ] as const;
  for (const [act, line] of steps) {
    await act();
    await expect.poll(first.lines, soon).toContainEqual(expect.stringMatching(line));
  }
  await first.close();
  await deploy("shop", "1.2");
  const { lines } = await serve(agents[0]!.rpcAddress, folder);
  await expect.poll(lines, soon).toContainEqual(expect.stringMatching(/^shop 1.2 deploy ended/));
  expect(steps.map(([, line]) => lines().filter((one) => line.test(one)).length)).toEqual([1, 1, 1, 1, 1]);
});

test("a failed deploy names the command for its output, and its page has time, author and former version", async () => {
  const { agents, command, deploy } = await startSites('[ "$v" != 2 ] || { echo "no disk"; exit 1; }');
  await deploy("shop", "1");
  const [, words, id] = /To see the output again:\n {2}serf (run -result=(\w+))/.exec(
    (await deploy("shop", "2")).stdout,
  )!;
  expect((await command(...words!.split(" "))).stdout).toContain("no disk");
  const { url } = await serve(agents[1]!.rpcAddress);
  expect(await askJson(`${url}/v1/runs/${id}`)).toMatchObject({
    startedMs: expect.closeTo(Date.now(), -5),
    by: expect.stringMatching(/^claimed:.*web-1$/),
    deploy: { former: { "web-1": "1" } },
  });
});

test("after a machine is retired, a good deploy stays ok, and one that failed there does not become ok", async () => {
  const { agents, client, deploy } = await startSites('[ "$v $SERF_SELF_NAME" != "2 web-2" ]');
  for (const version of ["1", "2"]) await deploy("shop", version);
  await agents[1]!.leave();
  await client.forceLeave("web-2", { prune: true });
  await agents[1]!.ended;
  const states = async () => (await client.listRuns()).runs.map(({ deploy, state }) => `${deploy?.version} ${state}`);
  await expect.poll(states, soon).toEqual(["2 failed", "1 ok"]);
});

test("a healthy start, join and deploy log no warning, but a later failure does", async () => {
  const { deploy, log, path } = await startSites("f=down-shop-$SERF_SELF_NAME; touch $f; sleep 1; rm $f");
  expect((await deploy("shop", "1")).code).toBe(0);
  expect(log.join("\n")).toContain("[INFO] agent: Service shop is down");
  expect(log.filter((line) => /WARN|ERR|payload/.test(line))).toEqual([]);
  writeFileSync(path("down-shop-web-1"), "");
  await expect.poll(() => log.join("\n"), soon).toContain("[WARN] agent: Service shop is down");
});

test("the first seed logs no warning, and each failed attempt to join takes one line", async () => {
  const [own, closed] = [`127.0.0.1:${await sandbox.port()}`, `127.0.0.1:${await sandbox.port()}`];
  const logOf = async (bind: string, seed: string) => {
    const lines: string[] = [];
    const options = { nodeName: bind, bind, rpcAddress: "127.0.0.1:0", retryJoin: [seed] };
    const agent = await createAgent(options, { printLine: (line) => lines.push(...line.split("\n")) });
    onTestFinished(() => agent.shutdown());
    return lines;
  };
  const [ofSeed, ofOther] = [await logOf(own, own), await logOf(await leaseQuietAddress(), closed)];
  const sinceFirstFailure = () =>
    ofOther
      .slice(ofOther.findIndex((line) => line.includes("WARN")))
      .filter((line) => !line.includes("Received event"));
  const failure = expect.stringMatching(/\[WARN\] agent: Join failed: .*connection refused, retrying in [\d.]+s$/);
  await expect.poll(sinceFirstFailure, soon).toEqual([failure, failure]);
  expect(ofSeed.join("\n")).toMatch(/\[INFO\] serf: .* led only to this node itself/);
  expect(ofSeed.join("\n")).not.toContain("WARN");
});

test("the output of a handler reaches the log without raw bytes", async () => {
  const { agents, log } = await start("true", [{ logLevel: "DEBUG", eventHandlers: ["user=printf 'a\\033b\\000'"] }]);
  await agents[0]!.userEvent("go", "", { coalesce: false });
  await expect.poll(() => log.join("\n")).toContain("script output: a\\x1bb\\x00");
});

test("maintenance warns a person when it takes the last instance of a service", async () => {
  const { agents } = await startSites("true", 2);
  const warnings = async (at: number, ...flags: string[]) => {
    const { stderr } = await commandHere(["maint", ...flags], { SERF_RPC_ADDR: agents[at]!.rpcAddress }, screen);
    return [...stderr.matchAll(/Warning: (\w+) has no instance left/g)].map(([, service]) => service).sort();
  };
  expect(await warnings(0, "-enable")).toEqual([]);
  await expect
    .poll(async () => (await commandHere(["services"], { SERF_RPC_ADDR: agents[1]!.rpcAddress })).stdout, soon)
    .toMatch(/shop +web-1 .*maintenance/);
  expect(await warnings(1, "-enable", "-service", "shop")).toEqual(["shop"]);
  expect(await warnings(1, "-enable")).toEqual(["blog", "shop"]);
  expect(await warnings(1, "-disable")).toEqual([]);
});

test.each([[[]], [["-service", "shop"]]])(
  "maintenance %j begins although the members cannot be read",
  async (flags) => {
    const { agents, command } = await startSites("true", 1);
    const env = await relayTo(agents[0]!.rpcAddress, (sent) => (sent.includes("members") ? undefined : sent));
    const result = await commandHere(["maint", "-enable", ...flags], env, screen);
    expect((await command("services")).stdout).toMatch(/shop +web-1 .*maintenance/);
    expect(result).toMatchObject({ code: 0, stderr: expect.stringContaining("cannot tell whether") });
  },
);

test.each([
  ["does not know the question", (sent: string) => sent.replace("routes", "future"), /it is HashiCorp Serf/],
  ["closes the connection", (sent: string) => (sent.includes("routes") ? undefined : sent), /[^\n]*closed/],
])("if the agent %s, commands say why they lack the balancers' view", async (_, change, cause) => {
  const { agents, client, shown } = await startSites("true", 2);
  await client.setMaintenance("blog", true);
  const env = await relayTo(agents[1]!.rpcAddress, change);
  const why = new RegExp(`agent cannot ask the balancers: ${cause.source}`);
  await expect.poll(async () => (await commandHere(["services"], env)).stdout, soon).toMatch(/maintenance/);
  expect((await commandHere(["services", "-detailed"], env)).stderr).toMatch(why);
  const { code, stderr } = await commandHere(["maint", "-enable"], env, screen);
  expect([code, ...stderr.split("\n").filter((line) => line.startsWith("Warning"))]).toEqual([
    0,
    expect.stringMatching(/^Warning: blog has no instance left.* If this maintenance is the cause, /),
    expect.stringMatching(why),
  ]);
  await expect.poll(() => shown(), soon).toBe("up -, maintenance -");
});

test("a restart after a leave logs no warning", async () => {
  const lines: string[] = [];
  const options = { bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0" };
  const seed = await createAgent({ ...options, nodeName: "seed" });
  sandbox.onClose(() => seed.shutdown());
  const own = {
    ...options,
    nodeName: "web",
    bind: `127.0.0.1:${await sandbox.port()}`,
    startJoin: [`127.0.0.1:${seed.bound.port}`],
  };
  const first = await createAgent(own);
  await first.leave();
  await first.shutdown();
  const second = await createAgent(own, { printLine: (line) => lines.push(line) });
  sandbox.onClose(() => second.shutdown());
  await expect.poll(() => lines.join("\n"), soon).toContain("Refuting a dead message");
  expect(lines.filter((line) => line.includes("[WARN]"))).toEqual([]);
});

test.each([
  ["logs", "serf monitor"],
  ["history", "serf run -list"],
  ["status", "serf services -detailed"],
  ["stop", "serf leave"],
])("serf %s names %s in one line", async (name, advice) => {
  const { code, stderr } = await commandHere([name]);
  expect([code, stderr.trimEnd().split("\n")]).toEqual([127, [expect.stringContaining(advice)]]);
});

test("an old protocol in the configuration is named as the cause, and no upgrade is advised", async () => {
  const { agents } = await start("true", [{ protocolVersion: 3 }, {}]);
  const { stderr } = await commandHere(["query", "load"], { SERF_RPC_ADDR: agents[0]!.rpcAddress });
  expect(stderr).toContain('"protocol" below 4');
  const { ids } = await runDoctor(agents[1]!.rpcAddress);
  expect(ids.filter((id) => /protocol|versions/.test(id))).toEqual(["protocol-pinned"]);
});
