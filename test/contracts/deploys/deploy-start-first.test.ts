/** Start-first deploys on several members, and what a deploy says about itself. `interop/deploys/start-first` has the balancers. */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { encodeAnswer } from "../../../src/agent/runs/wire-answers.ts";
import { parseEventHandler } from "../../../src/agent/scripts/event-handler.ts";
import type { RunNotice } from "../../../src/client/index.ts";
import { requestFor, TargetBench, verdictOf } from "../../support/fakes/run-server.ts";
import { waitFor } from "../../support/wait-for.ts";
import { gate, start, statuses } from "../runs/run-cluster.ts";
import { quick, startSites } from "./deploy-cluster.ts";

const serf = `"${process.execPath}" "${process.cwd()}/dist/serf.cjs"`;
const startFirst = `read -r v
${serf} register '{"name": "shop", "id": "v'$v'", "port": 80, "check": {"command": "true"}}'
for id in $(${serf} cutover); do ${serf} deregister -id $id shop; done`;

describe.skipIf(process.platform === "win32")("start-first deploys", () => {
  test("no member is drained before its script, or held back by a minimum", async () => {
    const { client } = await start(startFirst, [{}, {}], { start_first: "shop" });
    expect(statuses(await client.deploy("shop", "1", { handler: "job", nodes: ["web-1", "web-2"] }))).toBe("ok ok");
    const notices: RunNotice[] = [];
    const options = { handler: "job", minAvailable: 2, healthTimeoutMs: 5_000, onNotice: notices.push.bind(notices) };
    expect(statuses(await client.deploy("shop", "2", options))).toBe("ok ok");
    expect(notices.filter(({ kind }) => kind !== "waiting")).toEqual([]);
    expect((await client.services("shop")).map(({ id, tags }) => id + tags["version"])).toEqual(["v22", "v22"]);
  });

  test("if the new version ends on a finished member, the cutover of the next one goes back", async () => {
    // On web-2, a second new instance never passes its check, so the cutover would wait for all its time.
    const late = `[ "$v $SERF_SELF_NAME" != "2 web-2" ] || ${serf} register '{"name": "shop", "id": "late", "port": 81, "check": {"command": "false"}}'`;
    const { client } = await start(startFirst.replace("\n", `\n${late}\n`), [{}, {}], { start_first: "shop" });
    await client.deploy("shop", "1", { handler: "job", nodes: ["web-1", "web-2"] });
    const deployed = client.deploy("shop", "2", { handler: "job", healthTimeoutMs: 100_000 });
    await waitFor(async () => (await client.services("shop")).some(({ id }) => id === "late"), { what: "web-2" });
    await client.deregister("shop", { id: "v2" });
    expect((await deployed).results).toMatchObject([
      { status: "failed", reason: expect.stringContaining("down again") },
      { status: "failed", output: expect.stringContaining("failed: the new version has gone down on another member") },
    ]);
    expect(await client.services("shop")).toContainEqual(expect.objectContaining({ id: "v1", serving: true }));
  });

  test("the result has the check that a new instance has failed", async () => {
    const script = `set -e; ${startFirst.replace('"true"', '"echo no database; false"').replace(/for id.*/, `${serf} cutover`)}`;
    const { client } = await start(script, [{}], { start_first: "shop" });
    const { id, results } = await client.deploy("shop", "1", {
      handler: "job",
      nodes: ["web-1"],
      healthTimeoutMs: 1_000,
    });
    const failed = [{ code: "script-failed", check: { result: "exit code 1", output: "no database" } }];
    expect(results).toMatchObject(failed);
    expect((await client.runResult(id)).results).toMatchObject(failed);
  });

  test("the only member that is left can deregister in a deploy's script", async () => {
    const { agents, client } = await start(`set -e; ${startFirst}`, [{}, {}], { start_first: "shop" });
    const options = { handler: "job", nodes: ["web-1"], drainMs: 50 };
    await client.deploy("shop", "1", options);
    await agents[1]!.shutdown();
    await expect.poll(() => client.members({ status: "failed" })).toHaveLength(1);
    expect((await client.deploy("shop", "2", options)).results).toMatchObject([
      { status: "ok", output: expect.stringContaining("No other member knows this") },
    ]);
  });

  test("an instance that an interrupted script has started does not get the former version", async () => {
    const script = `${startFirst.replace("\n", '\n[ "$v" != slow ] || exec sleep 60\n')}`;
    const { client } = await start(script, [{}], { start_first: "shop" });
    const options = { handler: "job", nodes: ["web-1"] };
    await client.deploy("shop", "1", options);
    expect(statuses(await client.deploy("shop", "slow", { ...options, timeoutMs: 500 }))).toBe("timeout");
    await client.register({ name: "shop", id: "late", port: 80 });
    expect((await client.services("shop")).map(({ id, tags }) => `${id} ${tags["version"]}`)).toEqual([
      "late ?",
      "v1 1",
    ]);
  });

  test("the maintenance of the old instance does not release a new one that the script still tests", async () => {
    const script = startFirst.replace("\nfor", () => `\n${gate}\nfor`);
    const { client, openGate } = await start(script, [{}], { start_first: "shop" });
    await client.register({ name: "shop", id: "v1", port: 81, check: { command: "true" } });
    await waitFor(async () => (await client.services("shop"))[0]?.serving, { what: "the old instance" });
    const deploy = client.deploy("shop", "2", { handler: "job" });
    await waitFor(async () => (await client.services("shop")).length === 2, { what: "the new instance" });
    await client.agentLink.call("maintenance", { Enable: true, ID: "v1", Reason: "", Service: "shop" });
    expect((await client.services("shop")).map(({ health }) => health)).toEqual(["maintenance", "maintenance"]);
    openGate();
    expect(statuses(await deploy)).toBe("ok");
    expect(await client.services("shop")).toMatchObject([{ id: "v2", serving: true }]);
  });

  test("a service that is not in start_first cannot cut over", async () => {
    const { client } = await startSites(`${serf} cutover`, 1, { start_first: ["blog"] });
    const { results } = await client.deploy("shop", "2", quick);
    expect(results).toMatchObject([{ status: "failed", output: expect.stringContaining('not in "start_first"') }]);
  });

  test("an entry of start_first can stand for all services that begin with it", async () => {
    const { client } = await start(startFirst, [{}], { start_first: ["web", "sh*"] });
    expect(statuses(await client.deploy("shop", "1", { handler: "job", nodes: ["web-1"] }))).toBe("ok");
    const other = await client.deploy("cash", "1", { handler: "job", nodes: ["web-1"], healthTimeoutMs: 100 });
    expect(other.results[0]!.output).toContain('not in "start_first"');
  });

  test("a caller that asks for a drain is told that it is complete, and nothing is drained", async () => {
    const bench = new TargetBench();
    bench.scripts = [{ ...bench.scripts[0]!, startFirst: ["shop"] }];
    const plan = { Deploy: { Force: false, Service: "shop", Version: "2" }, DrainMs: 10_000 };
    const answer = encodeAnswer(await bench.target.drain(requestFor("drain", plan)));
    expect([verdictOf(answer), answer.DurationMs, bench.drains.size]).toEqual(["skipped: draining", 10_000, 0]);
    expect(bench.start(plan)).toBe("started");
  });

  test.each([
    [{ events: "user:deploy", start_first: ["shop"] }, 'works only with "events" like "run:deploy"'],
    [{ events: "run:deploy", start_first: ["*"] }, "must be a list of services"],
    [{ events: "run:deploy", start_first: true }, "must be a list of services"],
    [{ events: "run:deploy", start_first: ["shop,blog"] }, "must be a list of services"],
  ])("the handler %j is refused", (keys, problem) => {
    const parsed = parseEventHandler(JSON.stringify({ script: "true", ...keys }));
    expect(parsed).toEqual({ problem: expect.stringContaining(problem) });
  });
});

describe.skipIf(process.platform === "win32")("a deploy tells the truth", () => {
  test("a misspelt service leaves nothing behind, also after a restart", async () => {
    const { client, restart, shown } = await startSites('test "$SERF_RUN_SERVICE" = shop', 1);
    expect(statuses(await client.deploy("shpo", "2", { ...quick, drainMs: 0, nodes: ["web-1"] }))).toBe("failed");
    expect(await shown("shpo")).toBe("");
    await restart(0);
    expect(await shown("shpo")).toBe("");
  });

  test.each([false, true])("the outage of an only instance is announced first, with dryRun %s", async (dryRun) => {
    const { client, order: scripts } = await startSites("", 1);
    const warnings: string[] = [];
    const onNotice = (one: RunNotice) => one.kind === "warning" && warnings.push(`${scripts().length} ${one.reason}`);
    await client.deploy("shop", "2", { handler: "job", dryRun, onNotice });
    expect(warnings).toEqual([expect.stringMatching(/^0 shop runs only on web-1, .*"start_first"/)]);
  });

  test.each([
    [{}, expect.stringContaining("passes only by a redirect, HTTP 301")],
    [{ status: "301" }, ""],
  ])("a check with %j that gets a redirect has the remark %j", async (keys, reason) => {
    const server = createServer((_, response) => response.writeHead(301).end()).listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    const { client } = await start("true", [{}]);
    const { port } = server.address() as AddressInfo;
    await client.register({ name: "shop", port, check: { http: "/", ...keys } });
    expect((await client.deploy("shop", "2", { handler: "job" })).results).toMatchObject([{ status: "ok", reason }]);
  });
});
