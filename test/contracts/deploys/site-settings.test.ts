/** The option `sites` in deploys: the site's health timeout, and machines whose files differ. */

import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { deployRelease } from "../../../src/cli/agent/catch-up-deploy.ts";
import { startSites } from "./deploy-cluster.ts";

const exportLine = "serf site export shop | ssh OTHER serf site import -";

/** Each machine has the site shop in a folder of its own, with equal files. */
async function startWithSite(script = "true", healthTimeoutMs?: number) {
  const sites = await startSites(script, 2);
  const configure = (index: number, settings = {}) => {
    const agent = sites.agents[index]!;
    return agent.reload({ ...agent["config"], sites: settings });
  };
  for (const index of [0, 1]) {
    const folder = sites.path(`site-${index + 1}`);
    mkdirSync(folder);
    writeFileSync(`${folder}/compose.yaml`, "services: {}\n");
    writeFileSync(`${folder}/.env`, `SERF_SITE_ID=abc\nSERF_HOST_ADDRESS=10.0.0.${index}\n`);
    await configure(index, { shop: { folder, startFirst: false, ...(healthTimeoutMs && { healthTimeoutMs }) } });
  }
  const changeSecret = (number: number) => appendFileSync(sites.path(`site-${number}/.env`), "SECRET=new\n");
  return { ...sites, changeSecret, configure };
}

test("a deploy or restart refuses before any script while the files differ, and a rollback warns", async () => {
  const { changeSecret, command, deploy, order } = await startWithSite();
  for (const version of ["1", "2"]) expect(await deploy("shop", version)).toMatchObject({ code: 0 });
  changeSecret(1);
  const refused = [
    await deploy("shop", "3"),
    await deploy("shop", "2"),
    await deploy("-dry-run", "shop", "3"),
    await command("restart", "shop"),
  ];
  for (const { code, stderr, stdout } of refused) {
    expect([code, stdout]).toEqual([1, expect.stringContaining(exportLine)]);
    expect(stdout + stderr).not.toMatch(/\bok\b/);
  }
  expect(order()).toHaveLength(4);
  const warned = { code: 0, stderr: expect.stringContaining(exportLine) };
  expect(await command("rollback", "-drain=50ms", "shop")).toMatchObject(warned);
  expect(await deploy("blog", "1")).toMatchObject({ code: 0 });
  changeSecret(2);
  const repeated = await deploy("shop", "3");
  expect([repeated.code, repeated.stderr]).toEqual([0, expect.not.stringContaining("Warning")]);
});

test("one machine can deploy and restart with a warning, but a restart of two versions refuses", async () => {
  const { changeSecret, command, deploy, order } = await startWithSite();
  await deploy("shop", "1");
  changeSecret(1);
  const warned = { code: 0, stderr: expect.stringContaining(exportLine) };
  expect(await deploy("-node=web-1", "shop", "2")).toMatchObject(warned);
  expect(await command("restart", "-node=web-1", "-drain=50ms", "shop")).toMatchObject(warned);
  const refused = { code: 1, stdout: expect.stringContaining(exportLine) };
  expect([await command("restart", "shop"), order().length]).toMatchObject([refused, 4]);
});

test("a target without a digest causes only a warning", async () => {
  const { configure, deploy } = await startWithSite();
  await configure(1);
  expect(await deploy("shop", "1")).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("cannot be compared with those on web-2"),
  });
});

test("a machine catches up only with the files of the machines that have the release", async () => {
  const { agents, changeSecret, deploy, order, shown } = await startWithSite();
  await deploy("shop", "1");
  await deploy("-node=web-1", "shop", "2");
  await expect.poll(() => shown()).toBe("up 2, up 1");
  const release = { id: "1", version: "2", handler: "job", timeoutMs: 0, healthTimeoutMs: 60_000 };
  const catchUp = () =>
    deployRelease({
      connection: { address: agents[1]!.rpcAddress },
      node: "web-2",
      service: "shop",
      release,
      startsFirst: true,
      site: { folder: "/srv/shop", startFirst: true },
      isStillDue: async () => true,
      onStart: () => undefined,
    });
  changeSecret(1);
  expect([await catchUp(), order().length]).toEqual([expect.stringContaining(exportLine), 3]);
  changeSecret(2);
  expect([await catchUp(), order().at(-1)]).toEqual([undefined, "web-2 shop 2"]);
});

test("the site's health timeout replaces the default, but not the flag", async () => {
  const { client, deploy } = await startWithSite("touch down-shop-$SERF_SELF_NAME", 2_000);
  const { code, stderr, stdout } = await deploy("-node=web-1", "shop", "1");
  expect([code, stdout, stderr]).toEqual([
    1,
    expect.stringContaining("after 2s"),
    expect.stringMatching(/ [0-2]s left/),
  ]);
  expect((await deploy("-node=web-1", "-health-timeout=1s", "shop", "1")).stdout).toContain("after 1s");
  const { results } = await client.deploy("shop", "1", { handler: "job", nodes: ["web-2"] });
  expect(results).toMatchObject([{ code: "below-minimum", reason: expect.stringContaining("waiting 2s") }]);
});

test("the doctor reports machines whose files differ, as after a change that one of them has missed", async () => {
  const { changeSecret, command } = await startWithSite();
  const findings = async () =>
    JSON.parse((await command("doctor", "-format=json")).stdout).findings.filter(
      ({ id }) => id === "site-files-differ",
    );
  expect(await findings()).toEqual([]);
  changeSecret(1);
  expect(await findings()).toMatchObject([
    { severity: "problem", members: ["web-1", "web-2"], evidence: [expect.stringContaining(exportLine)] },
  ]);
  changeSecret(2);
  expect(await findings()).toEqual([]);
});
