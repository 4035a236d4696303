import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { serveAgent } from "../../src/dashboard/index.ts";
import { quick, startSites } from "../contracts/deploy-cluster.ts";
import { gate, statuses } from "../contracts/run-cluster.ts";
import { requirePeer } from "../support/peers/peers.ts";

const executablePath = requirePeer("chromium");

test.skipIf(executablePath === undefined)(
  "the overview shows a deploy of the command, its button stops it, and the form finishes it",
  { timeout: 300_000 },
  async () => {
    const { agents, client, openGate, shown, untilFile } = await startSites(gate, 2, { events: "run:deploy" });
    const { url, close } = await serveAgent({ address: agents[1]!.rpcAddress, authKey: "" }, { listen: "127.0.0.1:0" });
    onTestFinished(close);
    const browser = await chromium.launch({ executablePath: executablePath!, args: ["--no-sandbox"] });
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    page.setDefaultTimeout(60_000);
    await page.goto(url);
    const running = client.deploy("shop", "1.2", { drainMs: quick.drainMs });
    await untilFile("order");
    const deploys = page.getByRole("region", { name: "Deploys" });
    await deploys.getByRole("link", { name: "shop 1.2" }).click();
    const stop = page.getByRole("button", { name: "Start no more scripts" });
    await stop.click();
    await page.getByText("cancelled by claimed:dashboard").waitFor();
    await stop.waitFor({ state: "detached" });
    openGate();
    expect(statuses(await running)).toBe("ok skipped");
    await page.goto(`${url}/#/`);
    await deploys.getByText("failed").waitFor();
    expect(agents[1]!.metrics().map(({ name }) => name)).toContain("serf.queries._serf_ping");

    await page.goto(`${url}/#/runs`);
    await page.getByLabel("As a deploy").check();
    await page.getByLabel("Service").fill("shop");
    await page.getByLabel("Version").fill("1.2");
    await page.getByRole("button", { name: "Start run" }).click();
    await page.getByRole("button", { name: "Yes, run it" }).click();
    await page.getByText("The deploy of shop 1.2 succeeded").waitFor();
    await expect.poll(shown).toBe("up 1.2, up 1.2");

    await client.deploy("shop", "1.3", { drainMs: quick.drainMs });
    await page.goto(`${url}/#/services/shop`);
    await page.getByText("Check: exit code 0").first().waitFor();
    await page.getByText("No balancer routes to it").first().waitFor();
    await deploys.getByRole("link", { name: "shop 1.3" }).click();
    await page.getByText(/^Started .* by claimed:/).waitFor();
    await page.getByText(/^serf deploy .*shop 1\.2$/).waitFor();
  },
);
