/** Rolling runs: health decides each batch, drains, holds, and who is left out. */

import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { RunNotice, RunProgress } from "../../../src/client/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { sleep } from "../../support/wait-for.ts";
import { gate, start, statuses } from "./run-cluster.ts";

const soon = { timeout: 20_000 };
const rolling = { batch: 1, waitHealthy: true };
const note = "echo $SERF_SELF_NAME >>order";

/** The service of web-N is down while the file down-web-N exists. */
async function site(script: string, size: number, down: readonly number[] = []) {
  const services = (n: number) => [
    JSON.stringify({ name: "web", port: 80, check: { command: `test ! -e FOLDER/down-web-${n}`, interval: "200ms" } }),
  ];
  const cluster = await start(
    script,
    Array.from({ length: size }, (_, at) => ({ services: services(at + 1) })),
  );
  const { agents, path } = cluster;
  for (const n of down) writeFileSync(path(`down-web-${n}`), "");
  const tagsOf = (n: number) => agents[0]!.serf.member(`web-${n}`)!.tags;
  for (let n = 1; n <= size; n++)
    await expect.poll(() => tagsOf(n)["svc.web"], soon).toBe(down.includes(n) ? "80:down" : "80:up");
  return { ...cluster, tagsOf, order: () => readFileSync(path("order"), "utf8").trim().split("\n") };
}

describe.skipIf(process.platform === "win32")("rolling runs", () => {
  test("a rolling run begins with the targets that are down", async () => {
    const { client, order } = await site(`${note}; rm -f down-$SERF_SELF_NAME`, 3, [3]);
    expect((await client.run("job", "", { ...rolling, service: "web" })).ok).toBe(true);
    expect(order()).toEqual(["web-3", "web-1", "web-2"]);
  });

  test("a rolling run waits, then stops before the last available instance, unless -min-available allows it", async () => {
    const { serf, path } = await site(note, 2, [2]);
    const flags = ["-node=web-1", "-batch=1", "-wait-healthy", "-health-timeout=2500ms"];
    const { code, stderr, stdout } = await serf(...flags, "job");
    const why = "without web-1, web would have 0 available, and -min-available is 1 (web-2: down)";
    expect([code, stderr, existsSync(path("order"))]).toEqual([1, `Waiting: ${why}\n`, false]);
    expect(stdout).toContain(`1 skipped: web-1 (stopped after waiting 2.5s: ${why})`);
    expect(stdout).toContain("To accept an outage, add -min-available 0");
    expect((await serf(...flags, "-min-available=0", "job")).code).toBe(0);
  });

  test("a waiting rolling run continues when another instance recovers", async () => {
    const { client, path } = await site(note, 2, [2]);
    const onNotice = () => rmSync(path("down-web-2"), { force: true });
    expect((await client.run("job", "", { ...rolling, nodes: ["web-1"], onNotice })).ok).toBe(true);
  });

  test("a rolling run reports and records a failure if a deployed member goes down during the pause", async () => {
    const { client, order, path } = await site(note, 3);
    const notices: RunNotice[] = [];
    const report = await client.run("job", "", {
      ...rolling,
      pauseMs: 60_000,
      onProgress: ({ kind }) => kind === "result" && writeFileSync(path("down-web-1"), ""),
      onNotice: (notice) => notices.push(notice),
    });
    expect([statuses(report), order()]).toEqual(["failed skipped skipped", ["web-1"]]);
    expect(report.results[0]?.reason).toBe("down again after its script: web is down: exit code 1");
    expect(notices).toEqual([{ kind: "revised", result: report.results[0] }]);
    expect(await client.runResult(report.id)).toMatchObject({ state: "failed", results: report.results });
  });

  test("a rolling run fails a deployed member that is down at the end", async () => {
    const { client } = await site("[ $SERF_SELF_NAME = web-1 ] || { touch down-web-1; sleep 2; }", 2);
    expect(statuses(await client.run("job", "", rolling))).toBe("failed ok");
  });

  test("a run with a drain keeps a member in maintenance from before its script until its checks pass", async () => {
    const { client, openGate, path, tagsOf, untilFile } = await site(`touch down-web-2 began; ${gate}`, 2);
    const steps: string[] = [];
    const running = client.run("job", "", {
      nodes: ["web-2"],
      drainMs: 1_000,
      onProgress: ({ kind }) => steps.push(`${kind} ${tagsOf(2)["serf.maint"]}`),
    });
    await untilFile("began");
    openGate();
    await expect.poll(() => tagsOf(2), soon).toMatchObject({ "serf.maint": "serf run -drain", "svc.web": "80:down" });
    rmSync(path("down-web-2"));
    expect((await running).ok).toBe(true);
    expect(steps).toContain("started serf run -drain");
    await expect.poll(() => tagsOf(2), soon).toEqual({ "svc.web": "80:up" });
  });

  test("a run with a drain and no batch size takes one member at a time, and skips the last instance", async () => {
    const { client, order, path, tagsOf } = await site(note, 2);
    const steps = new Set<string>();
    const onNotice = (notice: RunNotice) => notice.kind === "phase" && steps.add(`${notice.node} drains`);
    const onProgress = (step: RunProgress) => step.kind === "result" && steps.add(`${step.result.node} is done`);
    expect((await client.run("job", "", { drainMs: 300, onNotice, onProgress })).ok).toBe(true);
    expect([...steps]).toEqual(["web-1 drains", "web-1 is done", "web-2 drains", "web-2 is done"]);
    writeFileSync(path("down-web-2"), "");
    await expect.poll(() => tagsOf(2)["svc.web"], soon).toBe("80:down");
    const report = await client.run("job", "", { nodes: ["web-1"], drainMs: 300, healthTimeoutMs: 500 });
    expect([statuses(report), order()]).toEqual(["skipped", ["web-1", "web-2"]]);
  });

  test("a run rejects minAvailable without an option that waits for health", async () => {
    const { client } = await site(note, 1);
    await expect(client.run("job", "", { batch: 1, minAvailable: 2 })).rejects.toThrow("minAvailable needs drainMs");
  });

  test("a rolling run cancels a drain and skips that member if a deployed member goes down meanwhile", async () => {
    const { client, order, path, tagsOf } = await site(note, 2);
    const onNotice = (notice: RunNotice) =>
      notice.kind === "phase" && notice.node === "web-2" && writeFileSync(path("down-web-1"), "");
    const report = await client.run("job", "", { ...rolling, drainMs: 3_000, onNotice });
    expect([statuses(report), order()]).toEqual(["failed skipped", ["web-1"]]);
    await expect.poll(() => tagsOf(2), soon).toEqual({ "svc.web": "80:up" });
  });

  test("a rolling run cancels a drain while another instance is down, and drains again after it recovers", async () => {
    const { client, path } = await site(note, 2);
    const seen: string[] = [];
    const onNotice = (notice: RunNotice) => {
      if (seen.push(notice.kind === "phase" ? notice.phase : "too few") === 1) writeFileSync(path("down-web-2"), "");
      if (notice.kind === "waiting") rmSync(path("down-web-2"), { force: true });
    };
    expect((await client.run("job", "", { ...rolling, nodes: ["web-1"], drainMs: 3_000, onNotice })).ok).toBe(true);
    expect(seen.slice(0, 4)).toEqual(["draining", "waiting", "too few", "draining"]);
  });

  test.each(["stopSignal", "signal"])(
    "a run ends the drain and starts no script if its %s fires during the drain",
    async (name) => {
      const { client, path, tagsOf } = await site(note, 2);
      const stop = new AbortController();
      const running = client.run("job", "", { nodes: ["web-2"], drainMs: 600_000, [name]: stop.signal });
      await expect.poll(() => tagsOf(2), soon).toHaveProperty(["serf.maint"]);
      stop.abort();
      expect([statuses(await running), existsSync(path("order"))]).toEqual(["skipped", false]);
      await expect.poll(() => tagsOf(2), soon).toEqual({ "svc.web": "80:up" });
    },
  );

  test("a drain lasts while the caller's agent runs, and ends soon after that agent stops", async () => {
    const { agents, client } = await site("true", 2);
    const own = () => agents[1]!.serf.localMember.tags;
    const running = client.run("job", "", { nodes: ["web-2"], drainMs: 600_000 });
    await sleep(5_500);
    expect(own()).toHaveProperty(["serf.maint"]);
    await agents[0]!.shutdown();
    await running;
    await expect.poll(own, { timeout: 15_000 }).toEqual({ "svc.web": "80:up" });
  });

  test("a rolling run never ends an operator's maintenance, whether it began before or during the drain", async () => {
    const { agents, client, tagsOf } = await site("true", 3);
    await agents[0]!.updateTags({ "serf.maint": "bad disk" });
    const onNotice = (notice: RunNotice) =>
      notice.kind === "phase" && notice.node === "web-2" && agents[1]!.updateTags({ "serf.maint": "fan" });
    expect((await client.run("job", "", { ...rolling, nodes: ["web-[12]"], drainMs: 500, onNotice })).ok).toBe(true);
    expect([tagsOf(1)["serf.maint"], tagsOf(2)["serf.maint"]]).toEqual(["bad disk", "fan"]);
  });

  test("a rolling run locks its targets against a second run, even between batches, until it ends", async () => {
    const { client, serf, untilFile } = await start("touch $SERF_SELF_NAME");
    const stop = new AbortController();
    const first = client.run("job", "", { batch: 1, pauseMs: 60_000, user: "ann", stopSignal: stop.signal });
    await untilFile("web-1");
    const second = await serf("-node=web-3", "job");
    expect((await client.listRuns()).runs).toMatchObject([{ state: "running", user: "ann" }]);
    stop.abort();
    expect(second.stdout).toContain(
      `refused: web-3 (held by the rolling run ${(await first).id} of claimed:ann@web-1)`,
    );
    expect((await serf("job")).code).toBe(0);
  });

  test("a rolling run reports a member that began to match during the run as skipped, and does not succeed", async () => {
    const web = { tags: { role: "web" } };
    const { agents, client, openGate, untilFile } = await start(`touch began; ${gate}`, [web, {}]);
    const running = client.run("job", "", { tags: web.tags, batch: 1 });
    await untilFile("began");
    await agents[1]!.updateTags(web.tags);
    await expect.poll(() => agents[0]!.serf.member("web-2")?.tags, soon).toEqual(web.tags);
    openGate();
    const report = await running;
    expect(report).toMatchObject({ ok: false, results: [{ status: "ok" }, { node: "web-2", status: "skipped" }] });
    expect(await client.runResult(report.id)).toMatchObject({ ok: false, problem: "The run has missed web-2." });
  });

  test("serf run reports which of the named members it leaves out", async () => {
    const { serf } = await start("true", [{ tags: { role: "web" } }, {}]);
    expect(await serf("-node=web-1|web-9", "job")).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('"web-9"'),
    });
    expect((await serf("-node=web-1", "-node=web-2", "-tag=role=web", "job")).stdout).toContain(
      "web-2 was named, but is left out",
    );
  });

  test("serf run -service selects instances in any health, and serf wait counts only available ones", async () => {
    const { agents, serf } = await site("true", 2, [2]);
    expect((await serf("-service=web", "-dry-run", "job")).stdout).toContain("2 would run");
    expect((await serf("-service=api", "job")).code).toBe(1);
    const wait = (members: number) =>
      commandHere(["wait", "-service=web", `-members=${members}`, "-timeout=0"], {
        SERF_RPC_ADDR: agents[0]!.rpcAddress,
      });
    expect([(await wait(1)).code, (await wait(2)).stdout]).toEqual([
      0,
      expect.stringContaining("1 of 2 members with an available"),
    ]);
  });
});
