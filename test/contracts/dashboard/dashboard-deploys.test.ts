/** The deploys that a service's page shows, with real agents. */

import { rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { describeDeploy } from "../../../src/dashboard/page/run-wording.ts";
import type { RunEntry } from "../../../src/dashboard/shared/run.ts";
import { ask, askJson, serveDashboardOf } from "../../support/fakes/dashboard.ts";
import { quick, startSites } from "../deploys/deploy-cluster.ts";
import { gate } from "../runs/run-cluster.ts";

const soon = { timeout: 30_000 };

async function start(script: string) {
  const sites = await startSites(script);
  const { close, url } = await serveDashboardOf(
    { address: sites.agents[0]!.rpcAddress, authKey: "" },
    { listen: "127.0.0.1:0" },
  );
  onTestFinished(close);
  const deploys = async (): Promise<RunEntry[]> => (await askJson(`${url}/v1/deploys/shop`)).runs;
  return {
    ...sites,
    url,
    deploys,
    texts: async () => (await deploys()).map(describeDeploy),
    post: (body: string, query: string, status = 200) =>
      askJson(`${url}/v1/deploys/shop?handler=job&drain=50ms&${query}`, { method: "POST", body }, status),
  };
}

test("a deploy that the members refuse is listed with their reason", async () => {
  const { client, openGate, post, texts, untilFile } = await start(gate);
  const first = client.deploy("shop", "1", quick);
  // If the first deploy ends before its script begins, the failure shows its report.
  expect(await Promise.race([first, untilFile("order")])).toBe(true);
  await post("2", "", 502);
  expect((await texts())[0]).toMatch(/^The deploy of 2 was refused: web-1: busy with run/);
  openGate();
  await first;
});

test("a deploy that waits says why, and stays listed after it was stopped", async () => {
  const { post, texts, url } = await start("true");
  const { id } = await post("1", "wait=false&minAvailable=2");
  await expect.poll(texts, soon).toEqual([expect.stringMatching(/^Deploying 1: 0 of 2 members done. Waiting: .*shop/)]);
  await ask(`${url}/v1/runs/${id}`, { method: "DELETE" });
  await expect.poll(texts, soon).toEqual(["The deploy of 1 was stopped."]);
});

test("each failed deploy keeps the last line of its script", async () => {
  const { client, post, texts, url } = await start('echo one; echo "no database for $v"; false');
  await client.deploy("shop", "1", quick);
  await post("2", "", 502);
  const wanted = [2, 1].map(
    (n) => `The deploy of ${n} has failed: web-1: no database for ${n}. Fix it, and deploy again.`,
  );
  await expect.poll(texts, soon).toEqual(wanted);
  expect((await askJson(`${url}/v1/history?text=database`)).entries).toHaveLength(2);
});

test("a member that dies during its step is named in each list", { timeout: 120_000 }, async () => {
  const { agents, client, openGate, texts, url } = await start(`[ $SERF_SELF_NAME = web-1 ] || { ${gate}; }`);
  const lists = async () =>
    Promise.all(["runs", "deploys", "deploys/shop"].map(async (path) => (await askJson(`${url}/v1/${path}`)).runs[0]));
  const onProgress = ({ kind, node }) => kind === "started" && node === "web-2" && void agents[1]!.shutdown();
  await client.deploy("shop", "1", { ...quick, onProgress, restartTimeoutMs: 500 });
  openGate();
  await expect.poll(texts, soon).toEqual([expect.stringMatching(/: web-2 stopped answering during the run\.$/)]);
  const [first, ...others] = (await lists()).map(({ facts }) => facts);
  expect(others).toEqual([first, first]);
});

test("a rollback has the command's plan, is refused if outdated, and ends when it is stopped", async () => {
  const { client, command, openGate, path, shown, url } = await start(gate);
  const route = `${url}/v1/rollbacks/shop`;
  const rollBack = (id: string, status = 200) => askJson(`${route}?plan=${id}`, { method: "POST" }, status);
  openGate();
  await client.deploy("shop", "1", quick);
  expect((await rollBack((await askJson(route)).id, 409)).detail).toMatch(/knows no previous version/);
  await client.deploy("shop", "2", { ...quick, nodes: ["web-1"] });
  const outdated = await askJson(route);
  await client.deploy("shop", "3", { ...quick, nodes: ["web-.*"] });
  expect((await rollBack(outdated.id, 409)).detail).toMatch(/the plan has changed/);
  const { id, steps } = await askJson(route);
  expect(steps).toEqual(JSON.parse((await command("rollback", "-dry-run", "-format=json", "shop")).stdout).plan);

  rmSync(path("go"));
  const run = `${url}/v1/runs/${(await rollBack(id)).id}`;
  await expect.poll(() => askJson(run), soon).toMatchObject({ results: [{ status: "running" }] });
  await ask(run, { method: "DELETE" });
  openGate();
  await expect.poll(async () => (await askJson(run)).state, soon).not.toBe("running");
  // A second deploy of the rollback would hold the handler, or have changed the version.
  expect(await client.deploy("shop", "3", { ...quick, nodes: ["web-2"] })).toMatchObject({ ok: true });
  expect((await client.listRuns()).runs.map(({ deploy }) => deploy!.version).slice(0, 2)).toEqual(["3", "2"]);
  expect(await shown()).toBe("up 2, up 3");
}, 120_000);

test("a deploy stays listed after its only member has failed", async () => {
  const { agents, client, deploys, url } = await start("true");
  await client.deploy("shop", "1.7", { ...quick, nodes: ["web-2"] });
  await expect.poll(async () => (await askJson(`${url}/v1/history?text=ended`)).entries.length, soon).toBe(1);
  await agents[1]!.shutdown();
  await expect.poll(() => askJson(`${url}/v1/runs`), soon).toMatchObject({ runs: [] });
  expect(await deploys()).toMatchObject([{ state: "ok", deploy: { version: "1.7" } }]);
});

test("each list keeps a result after a member has failed, and names a missed member", {
  timeout: 120_000,
}, async () => {
  const { agents, client, texts, url } = await start("true");
  const summaries = () =>
    Promise.all(
      ["runs", "deploys", "deploys/shop"].map(async (path) => (await askJson(`${url}/v1/${path}`)).runs[0].summary),
    );
  await client.deploy("shop", "1", quick);
  await expect.poll(async () => (await askJson(`${url}/v1/history?text=ended`)).entries.length, soon).toBe(1);
  await agents[1]!.shutdown();
  await expect.poll(() => askJson(`${url}/v1/runs`), soon).toMatchObject({ unanswered: ["web-2"] });
  expect.soft(await summaries()).toEqual(["2 ok", "2 ok", "2 ok"]);
  await client.deploy("shop", "2", { ...quick, minAvailable: 0 });
  await expect.poll(summaries, soon).toEqual(Array(3).fill(expect.stringContaining("1 ok. The run has missed web-2.")));
  expect((await texts())[0]).toBe("The deploy of 2 has missed a member: web-2 was down.");
});

test("a dashboard that starts while a member is down names the missing result of a deploy", async () => {
  const { agents, client } = await startSites("true");
  const { id } = await client.deploy("shop", "1", quick);
  await agents[1]!.shutdown();
  const { close, url } = await serveDashboardOf(
    { address: agents[0]!.rpcAddress, authKey: "" },
    { listen: "127.0.0.1:0" },
  );
  onTestFinished(close);
  const note = "All 2 targets were ok, but only 1 reported it. No answer from web-2.";
  const entry = { state: "ok", summary: `1 ok. ${note}` };
  await expect.poll(() => askJson(`${url}/v1/history?topic=runs`), soon).toMatchObject({ entries: [{ event: entry }] });
  for (const path of ["runs", "deploys", "deploys/shop"])
    expect(await askJson(`${url}/v1/${path}`)).toMatchObject({ runs: [entry] });
  expect(await askJson(`${url}/v1/runs/${id}`)).toMatchObject({ state: "ok", problem: "", notes: [note] });
});
