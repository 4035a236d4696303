/** A run belongs to its target: records, restarts of the agent, the list, cancelling and time limits. */

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import { connectSerf } from "../../../src/client/index.ts";
import { withPlugin } from "../../../src/services/own/sources.ts";
import { ask, serveDashboardOf } from "../../support/fakes/dashboard.ts";
import { gate, start, statuses } from "./run-cluster.ts";

const soon = { timeout: 20_000 };
const saving = [{ dataDir: "d1" }, { dataDir: "d2" }];
const second = { nodes: ["web-2"] };
/** Ignores SIGTERM, writes to no pipe, and is outside the script's process group. */
const stubborn = `timeout 100 sh -c 'trap "" TERM; echo $$ >pid; ${gate}' >/dev/null 2>&1`;
const isAlive = (pidFile: string) => {
  const stat = `/proc/${readFileSync(pidFile, "utf8").trim()}/stat`;
  return existsSync(stat) && !readFileSync(stat, "utf8").includes(") Z ");
};

describe.skipIf(process.platform !== "linux")("run records", () => {
  test.each([
    ["exit 0", { status: "ok", exitCode: 0 }],
    ["exit 137", { status: "failed", exitCode: 137, reason: "exit status 137" }],
    ["kill -9 $$", { status: "failed", exitCode: undefined, reason: "signal: killed" }],
  ])("a run returns the result of '%s', with and without a restart of the target's agent", async (end, result) => {
    const { client, openGate, restart } = await start(`echo a; ${gate}; seq 99999; ${end}`, saving);
    const kinds: string[] = [];
    const running = client.run("job", "", { ...second, onProgress: ({ kind }) => kinds.push(kind) });
    await expect.poll(() => kinds, soon).toContain("output");
    await restart(1);
    expect((await client.run("job", "", second)).results[0]?.reason).toMatch(/^busy with run/);
    openGate();
    expect((await running).results).toMatchObject([{ ...result, output: expect.stringMatching(/^a\n.*\n99999\n$/s) }]);
    expect((await client.run("job", "", second)).results).toMatchObject([result]);
  });

  test("lists that follow each other share a connection, until the agent restarts", async () => {
    const { agents, restart } = await start("true", saving);
    const client = await connectSerf({ address: agents[0]!.rpcAddress, reconnect: true });
    onTestFinished(() => client.close());
    const countClients = () => agents[0]!.metrics().find(({ name }) => name === "agent.ipc.accept")!.count;
    const before = countClients();
    for (const _ of [1, 2, 3]) await client.listRuns();
    expect(countClients() - before).toBe(1);
    await restart(0);
    expect((await client.listRuns({ nodes: ["web-1"] })).unanswered).toEqual([]);
  });

  test("a run's time limit still applies after the agent restarts", async () => {
    const { client, path, restart, untilFile } = await start(stubborn, saving);
    const running = client.run("job", "", { ...second, timeoutMs: 3_000 });
    await untilFile("pid");
    await restart(1);
    expect([statuses(await running), isAlive(path("pid"))]).toEqual(["timeout", false]);
  });

  test("a drained member stays in maintenance across an agent restart until its run ends", async () => {
    const { agents, client, openGate, restart, untilFile } = await start(`touch began; ${gate}`, saving);
    const running = client.run("job", "", { ...second, drainMs: 1 });
    await untilFile("began");
    await restart(1);
    expect(agents[1]!.serf.localMember.tags).toHaveProperty(["serf.maint"]);
    openGate();
    expect([(await running).ok, agents[1]!.serf.localMember.tags]).toEqual([true, {}]);
  });

  test("a run's result is unknown if the member does not come back in time", async () => {
    const { agents, client, untilFile } = await start(`touch began; ${gate}`, saving);
    const running = client.run("job", "", { ...second, restartTimeoutMs: 500 });
    await untilFile("began");
    await agents[1]!.shutdown();
    expect(await running).toMatchObject({
      state: "unknown",
      results: [{ reason: expect.stringMatching(/^not back after 500ms/) }],
    });
  });

  test("a run with -wait-restart succeeds only after the agent restarts, and takes the caller's member last", async () => {
    const { client, restart, serf } = await start("true", saving);
    const restarted: string[] = [];
    const report = await client.run("job", "", {
      waitRestart: true,
      onNotice: (notice) => {
        if (notice.kind !== "phase" || restarted.includes(notice.node)) return;
        restarted.push(notice.node);
        void restart(Number(notice.node.at(-1)) - 1);
      },
    });
    expect([report.ok, restarted]).toEqual([true, ["web-2", "web-1"]]);
    expect((await serf("-node=web-2", "-wait-restart", "-restart-timeout=200ms", "job")).stdout).toContain(
      "1 failed: web-2 (the agent did not restart within 200ms)",
    );
  });

  test.each([
    [true, "ok", ""],
    [false, "failed", "shop has no instance"],
  ])(
    "a rolling reboot waits for containers that start after the agent (they return: %s)",
    async (returns, status, reason) => {
      const services = [JSON.stringify({ name: "ssh", port: 22, check: { command: "true" } })];
      const { agents, client, restart, untilFile } = await start("touch ran", [{}, { dataDir: "d", services }]);
      const startContainer = () => {
        const { instances } = agents[1]!.ownTags;
        const shop = { name: "shop", port: 80, health: "up" } as const;
        instances.change({ sources: withPlugin(instances.state.sources, "docker", [shop]).sources });
        instances.announceChanges();
      };
      startContainer();
      const plan = {
        waitRestart: true,
        waitHealthy: true,
        healthTimeoutMs: returns ? 20_000 : 1_500,
        batch: 1,
        minAvailable: 0,
      };
      const run = client.run("job", "", { ...second, ...plan });
      await untilFile("ran");
      await restart(1);
      if (returns) await sleep(1_000).then(startContainer);
      expect((await run).results).toMatchObject([{ status, reason: expect.stringContaining(reason) }]);
    },
  );

  test("a run works without a writable record, but -wait-restart is refused", async () => {
    const { client, path } = await start("echo done", [{ dataDir: "d1" }, {}]);
    writeFileSync(path("d1/runs"), "in the way");
    expect((await client.run("job")).results).toMatchObject(Array(2).fill({ status: "ok", output: "done\n" }));
    expect((await client.run("job", "", { waitRestart: true })).results).toMatchObject([
      { status: "refused", reason: expect.stringContaining("it cannot save its record") },
      { status: "refused", reason: "-wait-restart needs an agent with -data-dir" },
    ]);
  });

  test("without a writable run record, a restarted agent still refuses a second run and stays drained", async () => {
    const { agents, client, openGate, path, restart, untilFile } = await start(
      `touch began; ${gate}; echo a; touch ended`,
      saving,
    );
    const running = client.run("job", "", { ...second, drainMs: 1 });
    await untilFile("began");
    rmSync(path("d2/runs"), { recursive: true });
    writeFileSync(path("d2/runs"), "in the way");
    await restart(1);
    expect((await client.run("job", "", second)).results[0]?.reason).toMatch(/^busy with run/);
    expect(agents[1]!.serf.localMember.tags).toHaveProperty(["serf.maint"]);
    openGate();
    expect([statuses(await running), existsSync(path("ended"))]).toEqual(["unknown", true]);
  });

  test("the last 64 run records survive a restart, and do not contain the payload", async () => {
    const { client, log, path, restart, serf } = await start("cat >/dev/null; echo out", saving);
    for (let count = 0; count < 65; count++) await client.run("job", "", second);
    const { id } = await client.run("job", "secret", { ...second, user: "ann" });
    await restart(1, () => writeFileSync(path(`d2/runs/${"0".repeat(24)}.record`), '{"version":2}'));
    const { runs } = JSON.parse((await serf("-list", "-format=json")).stdout);
    expect(runs).toHaveLength(64);
    expect(runs[0]).toMatchObject({ id, name: "job", state: "ok", signer: null, claimed_user: "ann" });
    expect((await serf("-list")).stdout).toMatch(
      new RegExp(`^ID .*\\n${id}  job +20\\S+Z  claimed:ann@web-1 +ok +1 ok\\n`),
    );
    expect((await serf(`-result=${id}`)).stdout).toBe("web-2 | out\n1 ok: web-2\n");
    const files = readdirSync(path("d2/runs")).map((name) => readFileSync(path(`d2/runs/${name}`), "utf8"));
    expect([files.length, files.join().includes("secret")]).toEqual([3 * 64 + 1, false]);
    expect(log.join("\n")).toContain("is not a record of a run of version 1");
  });

  test.each([
    ["in order during", { wasHandedOver: true }, { status: "ok" }],
    ["without warning during", { wasHandedOver: false }, { status: "unknown" }],
    ["without warning after", { wasHandedOver: false, exitCode: 0 }, { status: "ok" }],
  ])("a format 1 run record decides -wait-restart if the machine went down %s the script", async (_, facts, result) => {
    const { client, path, restart } = await start("true", saving);
    const stem = path("d2/runs/2d711642b726b04401627ca9");
    await restart(1, () => {
      mkdirSync(path("d2/runs"));
      const record = JSON.parse(readFileSync(new URL("../../fixtures/run-record-1.json", import.meta.url), "utf8"));
      writeFileSync(`${stem}.record`, JSON.stringify({ ...record, ...facts }));
      writeFileSync(`${stem}.notes`, readFileSync("/proc/self/stat"));
    });
    await expect.poll(() => client.runResult("x"), soon).toMatchObject({ state: result.status, results: [result] });
  });

  test("the dashboard shows a run started elsewhere as running, and one with a missing result as unknown", async () => {
    const { agents, client, openGate, untilFile } = await start(`echo so far; touch began; ${gate}`, [{}, {}]);
    const dashboard = await serveDashboardOf(
      { address: agents[0]!.rpcAddress, authKey: "" },
      { listen: "127.0.0.1:0" },
    );
    onTestFinished(() => dashboard.close());
    const get = async (route: string) => JSON.parse((await ask(`${dashboard.url}/v1/runs${route}`)).text);
    const running = client.run("job", "", { batch: 1 });
    await untilFile("began");
    const { runs } = await get("");
    expect(runs).toMatchObject([{ name: "job", state: "running", summary: "1 running, 1 waiting" }]);
    await expect
      .poll(() => get(`/${runs[0].id}`), soon)
      .toMatchObject({
        state: "running",
        results: [{ status: "running", output: "so far\n" }, { status: "waiting" }],
      });
    openGate();
    await running;
    expect((await get(`/${runs[0].id}`)).state).toBe("ok");
    await agents[1]!.shutdown();
    expect((await get(`/${runs[0].id}`)).state).toBe("unknown");
  });

  test("serf run -cancel returns once the script is dead, and no further script starts", async () => {
    const { client, path, serf, untilFile } = await start(stubborn, saving);
    const running = client.run("job", "", { batch: 1, maxFailures: 9 });
    await untilFile("pid");
    const { id } = (await client.listRuns()).runs[0]!;
    const { code, stdout } = await serf(`-cancel=${id}`);
    expect([code, isAlive(path("pid"))]).toEqual([0, false]);
    expect(stdout).toMatch(/^1 failed: web-1 \(cancelled by claimed:.*\n1 skipped: web-2 \(cancelled by/);
    expect(statuses(await running)).toBe("failed skipped");
    expect((await serf("-cancel=other")).code).toBe(1);
  });

  test("an interrupted dry run is not ok", async () => {
    const { client } = await start("true", [{}]);
    expect((await client.run("job", "", { dryRun: true, stopSignal: AbortSignal.abort() })).ok).toBe(false);
  });

  test("cancelling a run ends its pause between batches", async () => {
    const { client, untilFile } = await start("touch $SERF_SELF_NAME", [{}, {}]);
    const running = client.run("job", "", { batch: 1, pauseMs: 600_000 });
    await untilFile("web-1");
    await client.cancelRun((await client.listRuns()).runs[0]!.id, { user: "bo" });
    expect((await running).results[1]).toMatchObject({ status: "skipped", reason: "cancelled by claimed:bo@web-1" });
  });

  test("an event handler that ignores SIGTERM is dead when its timeout is logged", async () => {
    const { client, log, path } = await start(stubborn, [{}], { events: "user:job", timeout: "500ms" });
    await client.userEvent("job");
    await expect.poll(() => log.join("\n"), soon).toContain("time limit of 500ms exceeded");
    expect(isAlive(path("pid"))).toBe(false);
  });
});
