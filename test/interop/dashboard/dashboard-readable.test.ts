/** Every view of the dashboard is readable, in a real browser, with real agents that are in trouble. */

import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import type { AxeResults } from "axe-core";
import { chromium, type Page } from "playwright-core";
import { beforeAll, describe, expect, test } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { ask, askJson, loggedIn, serveDashboardOf, testToken } from "../../support/fakes/dashboard.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const executablePath = requirePeer("chromium");
const axeSource = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** Reverses the text behind it, and rings a bell. */
const odd = "x\u202ey\x07";
const styles = [30, 31, 32, 33, 34, 35, 36, 37, 92, 93, 96, 97, 41, "30;47", "97;107", "38;5;226", 2, 7, 8];
const output = `${styles.map((style) => `\x1b[${style}mstyle ${style}\x1b[0m`).join("\n")}\n${odd}\x1b[31mtoo many clients`;

describe.skipIf(executablePath === undefined)("with members in trouble", () => {
  const sandbox = useSandbox();
  let page: Page;
  let url: string;
  let loginUrl: string;
  let runId: string;

  async function startAgent(nodeName: string, options: Parameters<typeof createAgent>[0]) {
    const common = { nodeName, bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", profile: "local" } as const;
    const agent = await createAgent({ ...common, ...options }, { printLine: () => undefined });
    sandbox.onClose(() => agent.shutdown());
    return agent;
  }

  async function startCluster(): Promise<void> {
    const file = join(await sandbox.folder(), "output");
    // The history keeps only the output of the check's first failure, so that failure must print the text.
    // A second read of the file, or a timeout on a busy machine, could fail the check without output.
    const print = `text=$(cat ${file}); printf %s "$text"; test -z "$text"`;
    const check = { command: print, interval: "500ms", timeout: "30s" };
    writeFileSync(file, "");
    const ops = await startAgent("ops", { eventHandlers: [`run:deploy=${print}`, "query:load=cat"] });
    const joined = new Set<string>();
    ops.on("member-join", ({ members }) => {
      for (const { name } of members) joined.add(name);
    });
    const serve = async (token: string): Promise<string> => {
      const server = await serveDashboardOf({ address: ops.rpcAddress, authKey: "" }, { listen: "127.0.0.1:0", token });
      sandbox.onClose(server.close);
      return server.url;
    };
    [url, loginUrl] = [await serve(testToken), await serve("s3cret")];
    const seen = (member: string, text: string) =>
      waitFor(async () => expect((await ask(`${url}/v1/history?member=${member}`)).text).toContain(text), {
        what: `${text} in the history of ${member}`,
      });
    const startJoin = [`127.0.0.1:${ops.bound.port}`];
    const services = [{ name: "api", port: 9000, check }];
    await startAgent("web-2", { startJoin, services, tags: { role: "web" } });
    await startAgent(odd, { startJoin, tags: { role: odd, [odd]: odd, "svc.api": "9000" } });
    const web3 = await startAgent("web-3", { startJoin });
    await (await startAgent("db-1", { startJoin, tags: { "svc.db": "5432" } })).leave();
    await (await startAgent("lost", { startJoin })).shutdown();
    // The agent merges a change with a join that it has not reported yet. The dashboard's poll can see a member sooner.
    await waitFor(() => joined.has("web-2") && joined.has("web-3"), { what: "the agent's events" });
    for (const name of ["web-2", "web-3"]) await seen(name, "member-join");
    await web3.updateTags({ "serf.maint": "new disk" }, []);
    writeFileSync(file, output);
    await ask(`${url}/v1/events/${encodeURIComponent(odd)}`, { method: "POST", body: output.slice(-200) });
    runId = (await askJson(`${url}/v1/runs/deploy?node=ops`, { method: "POST" }, 502)).id;
    await seen("web-2", "too many clients");
    await seen("lost", "member-failed");
    await seen("db-1", "member-leave");
  }

  beforeAll(async () => {
    // Its sandbox refuses to run as root, and the only site it opens is the test's own.
    const browser = await chromium.launch({ executablePath: executablePath!, args: ["--no-sandbox"] });
    sandbox.onClose(() => browser.close());
    page = await browser.newPage({ extraHTTPHeaders: loggedIn, viewport: { width: 1280, height: 800 } });
    page.setDefaultTimeout(60_000);
    await startCluster();
  }, 120_000);

  async function show(view: string, text: string): Promise<void> {
    await page.goto(`${url}/#/${view}`);
    await page.getByRole("main").getByText(text).first().waitFor({ state: "attached" });
    await page.getByText("Reading …").first().waitFor({ state: "detached" });
  }

  /** Serious and critical findings of axe-core, in both themes, and characters that can disturb their neighbours. */
  async function findFlaws(): Promise<readonly string[]> {
    const flaws: string[] = [];
    await page.evaluate(`if (!window.axe) { ${axeSource} }`);
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      const { violations } = await page.evaluate<AxeResults>("axe.run({ resultTypes: ['violations'] })");
      for (const { id, impact, nodes } of violations)
        if (impact === "serious" || impact === "critical")
          flaws.push(...nodes.map(({ html }) => `${colorScheme}, ${id}: ${html.slice(0, 200)}`));
    }
    const texts = await page.evaluate<string[]>(`[document.title, document.body.textContent,
      ...[...document.querySelectorAll("[title], [aria-label]")].map((one) => one.title + one.ariaLabel)]`);
    return [...flaws, ...(texts.join("\n").match(/.{0,20}([^\P{Cc}\n]|\p{Bidi_Control})/gu) ?? [])];
  }

  test.each([
    ["the overview", "", "The service db is down"],
    ["the table of members", "members", "web-3"],
    ["the tiles of members", "members?view=tiles", "members"],
    ["a member with a failing check", "members/web-2", "since"],
    ["a member in maintenance", "members/web-3", "web-3 is in maintenance: new disk"],
    ["a failed member", "members/lost", "Marked failed by"],
    ["a member with an odd name", `members/${encodeURIComponent(odd)}`, "Gossip protocol"],
    ["the services", "services", "It has no instance"],
    ["a service with a failing check", "services/api", "too many clients"],
    ["a service whose members have left", "services/db", "All its members have left"],
    ["the balancers", "balancers", "No load balancer is known"],
    ["the events", "events", "api on web-2 is down"],
    ["the runs", "runs", "1 failed"],
    ["a failed run", "runs/ID", "too many clients"],
    ["the doctor", "doctor", "Seen by ops"],
    ["the log", "log", "EventMemberJoin"],
    ["the map", "map", "Group by"],
  ])("the view of %s has no serious flaw, light or dark", async (_, view, text) => {
    await show(view.replace("ID", runId), text);
    expect(await findFlaws()).toEqual([]);
  });

  test("the answers to a query and the login have no serious flaw, light or dark", async () => {
    await show("events", "api on web-2 is down");
    await page.getByLabel("Query", { exact: true }).check();
    await page.getByLabel("Name", { exact: true }).fill("load");
    await page.getByLabel("Payload").fill("\x1b[31mhigh\u202e");
    await page.getByRole("button", { name: "Send query" }).click();
    await page.locator(".answers .ansi-colour").getByText("high\\u202e").waitFor();
    expect(await findFlaws()).toEqual([]);
    await page.goto(loginUrl);
    expect(await findFlaws()).toEqual([]);
  });

  test("the log shows accepted clients and updates of tags only among all lines", async () => {
    await show("log", "EventMemberJoin");
    expect(await page.getByText(/Accepted client|EventMemberUpdate|Received event: member-update/).count()).toBe(0);
    await page.getByLabel("Level").selectOption("All lines");
    await page.getByText("Accepted client").first().waitFor();
    await page.getByText("EventMemberUpdate").first().waitFor();
  });

  test("red output is red in the history, and its colour ends with it", async () => {
    await show("members/web-2", "api on web-2 is down");
    const history = page.getByRole("region", { name: "History" });
    const colourOf = (text: string) =>
      history
        .getByText(text)
        .last()
        .evaluate((element) => element.ownerDocument.defaultView!.getComputedStyle(element).color);
    const [, chroma = 0, hue = 0] = (await colourOf("too many clients")).match(/[\d.]+/g)!.map(Number);
    expect(chroma).toBeGreaterThan(0.1);
    expect(hue).toBeCloseTo(29, -1);
    expect(await colourOf("joined")).toMatch(/^rgb/);
  });

  test("the button on its page retires a service whose members have left", async () => {
    await show("services/db", "serf force-leave");
    expect(await page.locator(".command code").textContent()).toMatch(/^serf force-leave -rpc-addr=\S+ -prune db-1$/);
    await page.getByRole("button", { name: "Retire db" }).click();
    await page.getByText("No member provides db").waitFor();
    expect((await ask(`${url}/metrics`)).text).not.toContain('service="db"');
  });
});
