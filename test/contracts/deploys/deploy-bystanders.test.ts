/** Deploys and runs of a shop, while another member has failed or left. */

import { describe, expect, test } from "vitest";
import type { RunNotice } from "../../../src/client/index.ts";
import { start, statuses } from "../runs/run-cluster.ts";

const declare = (name: string, more = {}) => JSON.stringify({ name, port: 80, id: `${name}-1`, ...more });
const elsewhere = { address: "127.0.0.9" };
const [shop, blog] = [declare("shop"), declare("blog")];
const [hiddenShop, hiddenBlog] = [declare("shop", elsewhere), declare("blog", elsewhere)];
const sites = Array.from({ length: 30 }, (_, at) => declare(`site-${at}`));
const doubt = expect.stringMatching(/^Not reached, and may have shop: web-2\. /);

/** web-1 has the shop. It knows the list of web-2 only with `isRead`. */
async function startWithAbsent(status: string, services: string[], { own = shop, isRead = false } = {}) {
  const { agents, client, launch } = await start("true", [{ services: [own], dataDir: "d1", profile: "local" }]);
  // An agent in a program follows all lists. That of the command fetches them only on demand.
  agents[0]!.catalog.followerCount = 0;
  await launch(1, { services });
  await expect.poll(() => agents[0]!.members()).toHaveLength(2);
  if (isRead) await client.services();
  await (status === "left" ? agents[1]!.leaveCluster() : agents[1]!.shutdown());
  await expect.poll(() => agents[0]!.serf.member("web-2")?.status).toBe(status);
  const deploy = async (options = {}) => {
    const notices: RunNotice[] = [];
    const onNotice = (notice: RunNotice) => notices.push(notice);
    const given = { handler: "job", waitHealthy: false, healthTimeoutMs: 200, onNotice, ...options };
    const report = await client.deploy("shop", "2", given);
    const isDrained = notices.some((notice) => "phase" in notice && notice.phase === "draining");
    return { ok: report.ok, statuses: statuses(report), notes: report.notes, isDrained };
  };
  return { deploy, run: (options = {}) => client.run("job", "", { service: "shop", ...options }) };
}

const undisturbed = { ok: true, statuses: "ok", notes: undefined, isDrained: false };

describe.skipIf(process.platform === "win32").each(["failed", "left"])("a member that has %s", (status) => {
  test("changes no deploy and no run if its tags show only another service", async () => {
    const { deploy, run } = await startWithAbsent(status, [blog]);
    expect(await deploy()).toEqual(undisturbed);
    const report = await run();
    expect([report.ok, statuses(report), report.notes]).toEqual([true, "ok", undefined]);
  });

  test.each([
    ["show no service", [hiddenBlog], shop],
    ["are full", [...sites, shop], shop],
    ["would hide the service, as those of another member do", [blog, hiddenShop], hiddenShop],
  ])("is named in a note, and the deploy goes on, if its tags %s", async (_, services, own) => {
    const { deploy } = await startWithAbsent(status, services, { own });
    expect(await deploy()).toEqual({ ...undisturbed, notes: [doubt] });
  });

  test("still counts in the pool if its tags show the service", async () => {
    const { deploy } = await startWithAbsent(status, [blog, shop]);
    const named = status === "left" ? { notes: [expect.stringContaining("have left: web-2")] } : {};
    const expected = status === "left" ? "skipped" : "skipped unreachable";
    expect(await deploy({ drainMs: 50 })).toMatchObject({ ok: false, statuses: expected, ...named });
  });
});

describe.skipIf(process.platform === "win32")("a failed member", () => {
  test.each([
    ["lacks the service changes no deploy", hiddenBlog, undisturbed],
    ["has the service counts in the pool", hiddenShop, { ok: false, statuses: "skipped unreachable" }],
  ])("whose known list %s", async (_, service, expected) => {
    const { deploy } = await startWithAbsent("failed", [service], { isRead: true });
    expect(await deploy()).toMatchObject(expected);
  });

  test("that may have the service is a target of a run only if the run names it", async () => {
    const { run } = await startWithAbsent("failed", sites);
    expect(await run()).toMatchObject({ ok: true, notes: [doubt] });
    const named = await run({ nodes: ["web-1|web-2"] });
    expect([named.ok, statuses(named), named.notes]).toEqual([false, "ok unreachable", undefined]);
  });
});

describe.skipIf(process.platform === "win32")("a repair", () => {
  const broken = declare("shop", { check: { command: "false" } });
  const options = { handler: "job", waitHealthy: false };

  test("goes on beside a machine that has died, and is not marked as failed yet", async () => {
    const member = { services: [shop], profile: "local" as const };
    const { agents, client } = await start("true", [member, member]);
    await agents[1]!.shutdown();
    const report = await client.deploy("shop", "2", { ...options, drainMs: 0 });
    expect([report.ok, statuses(report)]).toEqual([false, "ok unreachable"]);
  });

  test("that has missed a machine is recalled without the members that were no targets", async () => {
    const member = { services: [shop], profile: "local" as const };
    const { agents, client } = await start("true", [member, member, { profile: "local" }]);
    await agents[1]!.shutdown();
    const { id } = await client.deploy("shop", "2", { ...options, drainMs: 0 });
    expect(await client.runResult(id)).toMatchObject({ ok: false, results: [{ node: "web-1" }, { node: "web-2" }] });
  });

  test("does not wait for the minimum time of a drain", async () => {
    const { client } = await start("true", [{ services: [broken] }, { services: [shop] }]);
    await expect.poll(async () => (await client.services()).map(({ health }) => health)).toContain("down");
    const started = new AbortController();
    const onProgress = ({ kind }: { kind: string }) => void (kind === "started" && started.abort());
    await client.deploy("shop", "2", {
      ...options,
      nodes: ["web-1"],
      drainMs: 600_000,
      onProgress,
      signal: started.signal,
    });
    expect(started.signal.aborted).toBe(true);
  });
});
