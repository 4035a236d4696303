/** The services on the page of the dashboard, in a real browser, with real agents and deploys. */

import { rmSync, writeFileSync } from "node:fs";
import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { quick, readRollbackMarks, startSites } from "../../contracts/deploys/deploy-cluster.ts";
import { gate, statuses } from "../../contracts/runs/run-cluster.ts";
import { loggedIn, serveDashboardOf } from "../../support/fakes/dashboard.ts";
import { requirePeer } from "../../support/peers/peers.ts";

const executablePath = requirePeer("chromium");
const withBrowser = test.skipIf(executablePath === undefined);

async function openSites(script: string) {
  const sites = await startSites(script, 2, { events: "run:deploy" });
  const serve = async (readOnly = false) => {
    const address = sites.agents[1]!.rpcAddress;
    const { url, close } = await serveDashboardOf({ address, authKey: "" }, { listen: "127.0.0.1:0", readOnly });
    onTestFinished(close);
    return url;
  };
  const url = await serve();
  const browser = await chromium.launch({ executablePath: executablePath!, args: ["--no-sandbox"] });
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ extraHTTPHeaders: loggedIn });
  page.setDefaultTimeout(60_000);
  await page.goto(url);
  return {
    ...{ ...sites, page, serve },
    go: (view: string) => page.goto(`${url}/#/${view}`),
    click: (name: string) => page.getByRole("button", { name, exact: true }).click(),
    see: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    stops: page.getByRole("list", { name: "Instances" }).getByRole("listitem"),
  };
}

withBrowser("a service's page follows a deploy, finishes it and rolls back", { timeout: 300_000 }, async () => {
  const { agents, click, client, go, openGate, page, see, serve, shown, stops, untilFile } = await openSites(gate);
  const running = client.deploy("shop", "1.2", { drainMs: quick.drainMs });
  await untilFile("order");
  const deploys = page.getByRole("region", { name: "Deploys" });
  await deploys.getByRole("link", { name: "shop 1.2" }).waitFor();
  await page.getByRole("region", { name: "Services" }).getByRole("link", { name: "Deploying 1.2" }).waitFor();
  await go("services/shop");
  await see("Deploying 1.2: 0 of 2 members done");
  await expect
    .poll(() => stops.allTextContents(), { timeout: 30_000 })
    .toEqual(["web-1→ 1.2drained while the script runs", "web-2up"]);
  await page.getByRole("row", { name: /^drained web-1 \S+ No requests → 1\.2/ }).waitFor();
  expect(await page.getByText("Versions:").count()).toBe(0);
  await page.getByRole("link", { name: "Show or stop it" }).click();
  await click("Start no more scripts");
  await see("cancelled by dashboard on web-2 (unsigned)");
  openGate();
  expect(statuses(await running)).toBe("ok skipped");
  await go("");
  await deploys.getByText("stopped", { exact: true }).waitFor();
  expect(agents[1]!.metrics().map(({ name }) => name)).toContain("serf.queries._serf_ping");

  await go("services/shop");
  await see("The deploy of 1.2 was stopped by dashboard on web-2.");
  await click("Deploy 1.2 to web-2");
  await see("web-1: no change, web-2");
  await see(/^serf deploy -rpc-addr=\S+ shop 1\.2$/);
  await page.locator(":focus").getByText("Cancel").waitFor();
  await page.keyboard.press("Escape");
  await expect.poll(() => page.locator("button:focus").allTextContents()).toEqual(["Start deploy"]);
  await click("Deploy");
  await page.locator("label:has(:focus)").getByText("Version").waitFor();
  await page.keyboard.type("1.2");
  await page.context().setOffline(true);
  await see("No connection to the server. Trying again");
  await page.context().setOffline(false);
  await page.getByRole("heading", { name: "shop is up", exact: true }).waitFor();
  expect(await page.getByLabel("Version", { exact: true }).inputValue()).toBe("1.2");
  await page.getByLabel("Pause").fill("10ms");
  await see(/^serf deploy .*-pause=10ms shop 1\.2$/);
  await page.keyboard.press("Enter");
  await see("Deploy version 1.2 of shop on these 2 members, 1 at a time?");
  const posted = page.waitForRequest(/dryRun=false.*pause=10ms/);
  await click("Yes, deploy it");
  await posted;
  await expect.poll(() => shown(), { timeout: 60_000 }).toBe("up 1.2, up 1.2");
  await deploys.getByText("2 ok").waitFor();

  await client.deploy("shop", "1.3", { drainMs: quick.drainMs, nodes: ["web-1"] });
  await page.getByRole("row", { name: /web-1.*1\.3 exit code 0 In no pool/ }).waitFor();
  await click("Roll back to 1.2");
  await see("Deploy version 1.2 of shop on this member?");
  await see(/^web-1: 1\.3 → 1\.2$/);
  await see(/^serf rollback .*shop$/);
  await page.locator(":focus").getByText("Cancel").waitFor();
  expect(await page.locator("input").count()).toBe(0);
  await client.deploy("shop", "1.4", { drainMs: quick.drainMs, nodes: ["web-1"] });
  await click("Yes, deploy it");
  await see("The plan has changed, and nothing was run.");
  await see(/^web-1: 1\.4 → 1\.3$/);
  expect(await shown()).toBe("up 1.4, up 1.2");
  await deploys.getByRole("link", { name: "shop 1.3" }).click();
  await see(/^Started .* by .*web-1 \(unsigned\)$/);

  await page.goto(`${await serve(true)}/#/services/shop`);
  await deploys.getByRole("link", { name: "shop 1.3" }).waitFor();
  expect(await page.getByRole("button").allTextContents()).toEqual([]);
});

withBrowser("one button returns each member to its own version", { timeout: 300_000 }, async () => {
  const sites = await openSites(gate);
  sites.openGate();
  for (const [version, node] of [
    ["1", "web-.*"],
    ["2", "web-1"],
    ["3", "web-.*"],
  ])
    await sites.client.deploy("shop", version!, { drainMs: quick.drainMs, nodes: [node!] });
  await sites.go("services/shop");
  // The plan would begin with a member that the page still shows as drained.
  await sites.stops.getByText("2 instances on web-1, web-2").waitFor();
  await sites.click("Roll back");
  await sites.see("web-1: 3 → 2, web-2: 3 → 1");
  await sites.click("Yes, deploy it");
  await expect.poll(() => sites.shown(), { timeout: 90_000 }).toBe("up 2, up 1");
  for (const folder of ["d1", "d2"]) expect(readRollbackMarks(sites.path(folder)).at(-1)).toBe(true);
});

withBrowser("each page shows an outage, and the history has its length", { timeout: 300_000 }, async () => {
  const { click, client, go, page, path, see, stops } = await openSites("rm -f down-shop-$SERF_SELF_NAME");
  await client.deploy("shop", "1.2", { drainMs: quick.drainMs });
  const row = page.getByRole("region", { name: "Services" }).getByRole("listitem").filter({ hasText: "shop" });
  await page.getByRole("heading", { name: "Both services are up" }).waitFor();
  await expect
    .poll(() => row.getByRole("img").getAttribute("aria-label"), { timeout: 60_000 })
    .toMatch(/no outage seen, 1 deploy, not watched for \dm/);
  await expect.poll(() => row.textContent(), { timeout: 30_000 }).toMatch(/^shopUpversion 1\.22 of 2 ready100% up$/);
  const members = page.getByRole("region", { name: "Members" }).getByRole("listitem");
  expect(await members.first().textContent()).toMatch(/web-1Alive · .*shop 1\.2/);
  expect(await page.getByRole("heading", { level: 2 }).allTextContents()).toEqual(["Latest events", "Members"]);
  await row.locator(".strip > span").last().click();
  await row.getByText(/^From [\d:]+: no outage/).waitFor();

  await go("events");
  writeFileSync(path("down-shop-web-1"), "");
  await page.locator(".banner.suspected").getByText("Needs attention: Checks fail on 1 of 2 members").waitFor();
  writeFileSync(path("down-shop-web-2"), "");
  const outage = page.locator(".banner.failed").getByText("The service shop is down");
  for (const view of ["services", "balancers", "members", "members/web-1", "events", "doctor", "log", "map", "runs"]) {
    await go(view);
    await outage.waitFor();
  }
  expect(await page.locator("[placeholder*=deploy]").count()).toBe(0);
  await page.getByLabel("Handler").fill("deploy");
  await click("Start run");
  await page.getByRole("alert").getByText('Use "serf deploy shop VERSION"').waitFor();

  await outage.click();
  await page.getByRole("heading", { name: "Instances The outage lies here" }).waitFor();
  expect(await outage.count()).toBe(0);
  await stops.getByText("its check fails: exit code 1").first().waitFor();
  await see(/^Since [\d:]+: no instance works/);
  expect((await page.getByRole("heading", { level: 2 }).allTextContents()).slice(-2)).toEqual(["Outages", "Deploys"]);
  const outages = page.getByRole("region", { name: "Outages" });
  await outages.getByText(/ so far$/).waitFor();
  rmSync(path("down-shop-web-2"));
  await client.deploy("shop", "1.3", { drainMs: quick.drainMs });
  await page.getByRole("heading", { name: "shop is up", exact: true }).waitFor();
  await outages.getByText(/ so far$/).waitFor({ state: "detached" });
  await outages
    .getByText(/\d+[sm]$/)
    .first()
    .waitFor();
  await outages.getByRole("img", { name: /down for \d+[sm].*, 2 deploys/ }).waitFor();
  await go("events");
  await see("shop on web-1 is up");
  await page.locator(".events code").getByText("exit code 1").first().waitFor();
});
