import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { startBrokenShop, startInstancePair } from "../../support/agents/instance-pair.ts";
import { loggedIn, serveDashboardOf } from "../../support/fakes/dashboard.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const executablePath = requirePeer("chromium");
const sandbox = useSandbox();

test.skipIf(executablePath === undefined)("the page follows many instances, and shows their tags as text", async () => {
  const { client, reader } = await startInstancePair(sandbox);
  const { url, close } = await serveDashboardOf({ address: reader.rpcAddress, authKey: "" }, { listen: "127.0.0.1:0" });
  onTestFinished(close);
  const browser = await chromium.launch({ executablePath: executablePath!, args: ["--no-sandbox"] });
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ extraHTTPHeaders: loggedIn });
  await page.goto(`${url}/#/services/shop`);
  const expectRow = (text: RegExp) =>
    page.locator(".rows li, .facts tr", { hasText: text }).waitFor({ timeout: 15_000 });

  await client.register(
    { name: "shop", id: "blue", port: 8001, weight: 2, tags: { note: "<b>new</b>", version: "<i>2" } },
    { ...(await startBrokenShop(sandbox)).broken, id: "red" },
    ...Array.from({ length: 998 }, (_, i) => ({ name: "shop", id: `i${i}`, port: 9000 + i })),
  );
  await expectRow(/owner · blue.*weight 2 · note=<b>new<\/b>/);
  expect(await page.locator(".facts tbody tr").count()).toBe(20);
  await page.getByRole("list", { name: "Instances" }).getByText("998 instances on owner").waitFor({ timeout: 15_000 });
  await page.getByText("Versions: no version (999 instances), <i>2 (1 instance)").waitFor({ timeout: 15_000 });
  await client.setMaintenance("shop", true, { id: "i997", reason: "new disk" });
  await expectRow(/i997.*No requests: new disk/);
  await page.goto(`${url}/#/members/owner`);
  await expectRow(/shop\/red.*HTTP 503/);
  await expectRow(/shop\/blue.*weight 2/);
});

test.skipIf(executablePath === undefined)("the page links a URL, and shows a redirect not as working", async () => {
  const { client, reader } = await startInstancePair(sandbox);
  const { answer, broken } = await startBrokenShop(sandbox);
  answer.status = 302;
  const site = `http://127.0.0.1:${broken.port}/?&lt;b&gt;`;
  await client.register({ name: "shop", port: 8001, url: site });
  const { url, close } = await serveDashboardOf({ address: reader.rpcAddress, authKey: "" }, { listen: "127.0.0.1:0" });
  onTestFinished(close);
  const browser = await chromium.launch({ executablePath: executablePath!, args: ["--no-sandbox"] });
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ extraHTTPHeaders: loggedIn });
  await page.goto(`${url}/#/services/shop`);
  await page.getByText(`${site} passes only by a redirect, HTTP 302`).waitFor({ timeout: 15_000 });
  const stop = page.getByRole("list", { name: "Site" });
  expect(await stop.locator(".stop.suspected").textContent()).toBe(`${site}HTTP 302`);
  expect(await stop.getByRole("link").getAttribute("href")).toBe(site);
});
