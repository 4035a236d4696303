/** The page of `serf dashboard` in a real browser, with a server that has made-up members. */

import { gzipSync } from "node:zlib";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { unknownVersion } from "../../../src/base/cluster/services.ts";
import { pageFiles } from "../../../src/dashboard/page/index.ts";
import { toDashboardRun, toRunEvent } from "../../../src/dashboard/runs/served-runs.ts";
import type { Member } from "../../../src/dashboard/shared/member.ts";
import { serveDashboard } from "../../support/fakes/dashboard.ts";
import { DashboardStandIn, madeUpMember } from "../../support/fakes/dashboard-stand-in.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { waitFor } from "../../support/wait-for.ts";

const executablePath = requirePeer("chromium");

test("the files of the dashboard page total less than 150 kB when compressed", () => {
  const sizes = pageFiles.map(({ body }) => gzipSync(body).length);
  expect(sizes.length).toBe(3);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(150_000);
});

describe.skipIf(executablePath === undefined)("the dashboard page", () => {
  let browser: Browser;

  beforeAll(async () => {
    // Its sandbox refuses to run as root, and the only site it opens is the test's own.
    browser = await chromium.launch({ executablePath: executablePath!, args: ["--no-sandbox"] });
  });

  afterAll(() => browser?.close());

  /** Opens a view. Fails the test at its end if the page had an error or wanted something from elsewhere. */
  async function open(members: readonly Member[], view = ""): Promise<{ server: DashboardStandIn; page: Page }> {
    const server = new DashboardStandIn(members);
    await server.start();
    const context = await browser.newContext({ viewport: { width: 1280, height: 800 } });
    context.setDefaultTimeout(60_000);
    const page = await context.newPage();
    const wrong: string[] = [];
    page.on("pageerror", ({ message }) => wrong.push(message));
    page.on("dialog", (dialog) => {
      wrong.push(`dialog: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on("console", (message) => {
      if (/Content.Security.Policy/i.test(message.text())) wrong.push(message.text());
    });
    page.on("request", (request) => {
      if (!request.url().startsWith(server.url) && !request.url().startsWith("data:")) wrong.push(request.url());
    });
    onTestFinished(async () => {
      await context.close();
      await server.stop();
      expect(wrong).toEqual([]);
    });
    await page.goto(`${server.url}#/${view}`);
    return { server, page };
  }

  const hundred = Array.from({ length: 100 }, (_, i) => madeUpMember(i));

  test("the dashboard shows how many members have failed, and links the count to those members", async () => {
    const { page } = await open(hundred.map((member, i) => (i < 3 ? { ...member, status: "failed" } : member)));
    await page.getByRole("heading", { name: "3 of 100 members failed" }).waitFor();
    await page.getByRole("link", { name: "3 Failed", exact: true }).click();
    await page.getByText(/^3 of 100 members/).waitFor();
    expect(await page.locator("tbody th a").allTextContents()).toEqual(["web-1", "web-2", "web-3"]);
  });

  test("without services, the overview leads with the members, and has no count of 0", async () => {
    const { page } = await open(hundred);
    await page.getByRole("heading", { name: "All 100 members are alive" }).waitFor();
    expect(await page.locator(".verdict + .counts a").allTextContents()).toEqual(["100Alive"]);
  });

  test("256 sites on 5,000 members fit a phone, the broken one first, and its page groups its instances", async () => {
    const members = Array.from({ length: 5_000 }, (_, i) =>
      madeUpMember(i, { name: `node-${i}`, tags: { [`svc.site-${i % 256}`]: i % 256 === 99 ? "80:down" : "80:up" } }),
    );
    const { page } = await open(members);
    await page.setViewportSize({ width: 390, height: 800 });
    const rows = page.getByRole("region", { name: "Services" }).getByRole("listitem");
    await page.getByRole("button", { name: "246 more" }).waitFor();
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(390);
    await rows.first().getByRole("link", { name: "site-99" }).focus();
    await page.keyboard.press("Enter");
    await page.getByText("20 instances on 20 members").waitFor();
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(390);
    await page.getByRole("link", { name: "Services" }).click();
    await page.getByLabel("Search").fill("site-25");
    await expect.poll(() => rows.count()).toBe(7);
  });

  test("the dashboard shows the tag that failed members share, and fits long names on a phone screen", async () => {
    const name = (i: number): string => `ip-10-0-0-${i}.eu-west-1.compute.internal${"-x".repeat(i)}`;
    const members = hundred.slice(0, 40).map((member, i) => ({ ...member, name: name(i) }));
    const isBroken = ({ tags }: Member): boolean => tags["zone"] === "eu-west-1b";
    const { page } = await open(
      members.map((member) => (isBroken(member) ? { ...member, status: "failed" } : member)),
      "?by=role",
    );
    await page.setViewportSize({ width: 390, height: 800 });
    await page.getByRole("link", { name: "zone=eu-west-1b" }).waitFor();
    for (const view of ["", "members", "map", `members/${name(39)}`]) {
      await page.goto(`${page.url().split("#")[0]}#/${view}`);
      await page.getByRole("main").getByRole("heading").first().waitFor({ state: "attached" });
      expect(await page.evaluate("document.documentElement.scrollWidth"), view).toBe(390);
    }
  });

  test("the dashboard filters members by text, tag and status as the user types", async () => {
    const { page } = await open([...hundred, madeUpMember(100, { name: "odd", status: "left" })], "members");
    const names = page.locator("tbody th a");
    await names.first().waitFor();
    await page.keyboard.press("/");
    await page.keyboard.type("DB 10.0.0.5");
    await page.getByText(/^2 of 101 members/).waitFor();
    expect(await names.allTextContents()).toEqual(["db-5", "db-25"]);
    await page.getByRole("button", { name: "Show all" }).click();
    await page.getByLabel("Tag", { exact: true }).fill("role=lb");
    await page.getByText(/^10 of 101 members/).waitFor();
    await page.getByRole("button", { name: "Show all" }).click();
    await page.getByRole("button", { name: "Left 1" }).click();
    await page.getByText(/^1 of 101 members/).waitFor();
    expect(await names.allTextContents()).toEqual(["odd"]);
  });

  test("the dashboard shows a failed member in red", async () => {
    const { page, server } = await open(hundred, "members?text=worker-7");
    const row = page.getByRole("row", { name: "worker-7" });
    await row.getByText("Alive").waitFor();
    server.report({ timeMs: Date.now(), kind: "member-failed", members: [{ ...madeUpMember(6), status: "failed" }] });
    await row.getByText("Failed").waitFor();
    const colour = await page.evaluate<string>("getComputedStyle(document.querySelector('tbody .failed')).color");
    const [red = 0, green = 0, blue = 0] = (colour.match(/\d+/g) ?? []).map(Number);
    expect(red).toBeGreaterThan(3 * Math.max(green, blue));
  });

  test("the dashboard shows HTML in names, tags and payloads as plain text", async () => {
    const hostile = `<img src=x onerror=alert(1)><script>alert(2)</script>"'&amp;{{7*7}}`;
    const member = madeUpMember(1, { name: hostile, tags: { [hostile]: hostile, constructor: "javascript:alert(3)" } });
    const { page, server } = await open([madeUpMember(0), member]);
    server.report({ timeMs: 1, kind: "user", name: hostile, payload: hostile, lamportTime: 1 });
    server.report({ timeMs: 2, kind: "member-join", members: [member] });
    await page.locator(".events code").getByText(hostile).waitFor();
    await page.locator(".events").getByRole("link", { name: hostile }).click();
    await page.getByRole("heading", { name: hostile }).waitFor();
    expect(await page.locator("dt").first().textContent()).toBe(hostile);
    await page.locator("dd a").first().click();
    await page.getByText(/^1 of 2 members/).waitFor();
    expect(await page.locator("img, body script").count()).toBe(0);
  });

  test("the dashboard sends events and queries, and shows the equivalent command and the responses", async () => {
    const { page, server } = await open(hundred, "events");
    await page.getByLabel("Name", { exact: true }).fill("deploy");
    await page.getByLabel("Payload").fill("it's v2");
    await page.getByText("serf event -coalesce=false deploy 'it'\\''s v2'").waitFor();
    await page.getByRole("button", { name: "Send event" }).click();
    await page.getByText("Event deploy sent.").waitFor();
    expect(server.sent).toEqual([{ request: "POST /v1/events/deploy?coalesce=false", body: "it's v2" }]);

    await page.getByLabel("Query", { exact: true }).check();
    await page.getByLabel("Only with tags").fill("role=web.*");
    await page.getByText("serf query '-tag=role=web.*' deploy").waitFor();
    await page.getByRole("button", { name: "Send query" }).click();
    await page.getByText("Finished: 3 acknowledgements, 3 answers").waitFor();
    expect(await page.locator(".unanswered").textContent()).toBe("No answer from 1 member:web-4");
    expect(await page.locator(".answers li").first().textContent()).toBe("web-1load of web-1: 0.42");
    expect(server.sent[1]?.request).toBe("POST /v1/queries/deploy?ack=true&tag=role%3Dweb.*");
  });

  test("the dashboard's event timeline does not change while it is paused", async () => {
    const { page, server } = await open(hundred, "events");
    const report = (name: string): void =>
      server.report({ timeMs: Date.now(), kind: "user", name, payload: "", lamportTime: 1 });
    report("first");
    await page.getByText("first").waitFor();
    await page.getByRole("button", { name: "Pause" }).click();
    report("second");
    await page.getByText("Paused. 1 new event.").waitFor();
    expect(await page.locator(".events li").count()).toBe(1);
    await page.getByRole("button", { name: "Pause" }).click();
    await page.getByText("second").waitFor();
  });

  test("the dashboard's map places members by their coordinates, and a dot links to its member", async () => {
    const { page } = await open(hundred, "map");
    await page.locator("svg text").getByText("eu-west-1b (33)").waitFor();
    const cells = await page.getByRole("row", { name: "eu-west-1a" }).last().getByRole("cell").allTextContents();
    const [near = 0, ...far] = cells.map(Number.parseFloat);
    expect(Math.min(...far)).toBeGreaterThan(3 * near);
    const [, x, y] = /^M([\d.]+) ([\d.]+)/.exec((await page.locator(".dots").first().getAttribute("d")) ?? "") ?? [];
    await page.locator(".map svg").hover({ position: { x: Number(x), y: Number(y) } });
    await page.locator(".map a").getByText("web-1").waitFor();
    await page.mouse.down();
    await page.mouse.up();
    await page.getByRole("heading", { name: "web-1" }).waitFor();
  });

  test("the dashboard asks for the token before it shows the cluster", async () => {
    const { url } = await serveDashboard({ token: "s3cret" });
    const context = await browser.newContext();
    onTestFinished(() => context.close());
    const page = await context.newPage();
    await page.goto(url);
    for (const token of ["wrong", "s3cret"]) {
      await page.getByLabel("Token").fill(token);
      await page.getByRole("button", { name: "Log in" }).click();
      if (token === "wrong") await page.getByRole("alert").getByText("This is not the token").waitFor();
    }
    await page.getByRole("heading", { name: "1 of 2 members failed" }).waitFor();
  });

  test("the login link logs in, and leaves the token neither in the address bar nor in a request's URL", async () => {
    const { loginLink, token, url } = await serveDashboard({ token: "" });
    const context = await browser.newContext();
    onTestFinished(() => context.close());
    const page = await context.newPage();
    const requested: string[] = [];
    page.on("request", (request) => requested.push(request.url()));
    // The second time, the browser already has its cookie. The third time, it shows the form, and only "#" changes.
    for (const before of ["about:blank", url, `${url}/login`]) {
      await page.goto(before);
      await page.goto(loginLink, { waitUntil: "commit" });
      await page.getByRole("heading", { name: "1 of 2 members failed" }).waitFor();
      expect(page.url()).toBe(`${url}/`);
    }
    await page.goBack();
    expect([page.url(), ...requested].join()).not.toContain(token);
  });

  test("the dashboard reconnects by itself after a lost connection", async () => {
    const { page, server } = await open(hundred, "members?text=web-1");
    const state = page.getByRole("banner").getByRole("status");
    await state.getByText("Live").waitFor();
    await server.stop();
    await state.getByText("No connection to the server").waitFor();
    await page.getByRole("link", { name: "Overview" }).click();
    await page.getByRole("heading", { name: "The state of the cluster is unknown" }).waitFor();
    await page.goBack();
    await server.start();
    await state.getByText("Live").waitFor();
    server.report({ timeMs: 1, kind: "member-failed", members: [madeUpMember(0, { status: "failed" })] });
    await page.getByRole("row", { name: "web-1 " }).first().getByText("Failed").waitFor();
  });

  const shop = { service: "shop", id: "shop", port: 80, verdict: "up" } as const;
  const withShop = (more: object) => [madeUpMember(0, { instances: [{ ...shop, ...more }] })];
  const textOf = (page: Page) => page.getByRole("main").innerText();
  const expectText = (page: Page, text: RegExp) => expect.poll(() => textOf(page), { timeout: 30_000 }).toMatch(text);

  test("without a connection, a service's page keeps what it knew, and does not call the service up", async () => {
    const { page, server } = await open(withShop({}), "services/shop");
    const pool = { member: "lb-1", balancer: "haproxy", name: "shop", services: ["shop"], state: "up", reason: "" };
    server.answers.set("/v1/balancers", { pools: [{ ...pool, hosts: [], ports: [], servers: [] }] });
    await page.getByRole("heading", { name: "shop is up" }).waitFor();
    await page.getByText("haproxy on lb-1").waitFor();
    await page.getByText("Add a url to the service to test the site.").waitFor();
    await server.stop();
    for (const _ of [1, 2]) await page.waitForEvent("requestfailed", (one) => one.url().endsWith("/v1/balancers"));
    await page.getByRole("heading", { name: "shop has an unknown status" }).waitFor();
    expect(await textOf(page)).toContain("haproxy on lb-1");
    expect(await textOf(page)).not.toContain("Failed to fetch");
  });

  test.each([
    ["without a health check", { verdict: "unchecked" }, /^shop\s+Not checked\s+1 instance$/],
    [
      "that only its URL shows to be down",
      { verdict: "unchecked", url: "http://a/", urlResult: { state: "fails", answer: "HTTP 502" } },
      /Down\s+1 instance\s+http:/,
    ],
  ])("the row of a service %s does not call it ready", async (_, instance, wanted) => {
    const { page } = await open(withShop(instance));
    expect(await page.getByRole("region", { name: "Services" }).getByRole("listitem").innerText()).toMatch(wanted);
  });

  test("a failed instance is in no pool, unless another member cannot confirm that", async () => {
    const { page, server } = await open([{ ...withShop({})[0]!, status: "failed" }], "services/shop");
    const services = [{ ...shop, node: "web-1", checks: [], balancers: [], files: [] }];
    server.answers.set("/v1/service-details/shop", { services, problems: [], unconfirmed: ["web-1"] });
    await page.getByText("In no pool").waitFor();
    server.answers.set("/v1/service-details/shop", { services, problems: [], unconfirmed: ["web-1", "lb-1"] });
    await page.getByText("In no known pool").waitFor();
  });

  test.each([true, false])("each page shows a member that is behind (held: %j), and none is green", async (isHeld) => {
    const behind = { release: "1.2", handler: "deploy", isHeld, catchUp: "off" };
    const updated = madeUpMember(1, { instances: [{ ...shop, tags: { version: "1.2" } }] });
    const { page, server } = await open([...withShop({ tags: { version: "1.1" }, behind }), updated]);
    await page.setViewportSize({ width: 390, height: 800 });
    for (const [view, heading] of [
      ["", "web-1 is behind"],
      ["services/shop", "shop is up, but needs attention"],
      ["members/web-1", "web-1 Behind"],
    ]) {
      await page.goto(`${server.url}#/${view}`);
      await page.getByRole("heading", { name: heading, level: 1 }).waitFor();
      expect(await textOf(page)).toMatch(/version 1\.1, and the release is 1\.2.*serf deploy \S*web-1\S* shop 1\.2/s);
      expect(await page.locator("h1 .alive, :is(li, tr):has-text('1.1') .state.alive").count(), view).toBe(0);
      expect(await page.evaluate("document.documentElement.scrollWidth"), view).toBe(390);
    }
  });

  test("only a URL with http or https becomes a link", async () => {
    const { page } = await open(withShop({ url: "javascript:alert(1)" }), "services/shop");
    const site = page.getByRole("list", { name: "Site" });
    await site.getByText("javascript:alert(1)").waitFor();
    expect(await site.locator("a").count()).toBe(0);
  });

  test("the overview blames a failing check, and shows a removal in grey", async () => {
    const members = [madeUpMember(0, { tags: { "svc.shop": "80:down" } })];
    const { page, server } = await open(members);
    const update = { timeMs: 1, kind: "member-update" } as const;
    server.report({ ...update, members: [madeUpMember(1)], changes: [{ services: ["search"], text: "was removed" }] });
    await page.locator(".events li:has(.shape.left)").getByText("was removed").waitFor();
    expect(await textOf(page)).toContain("The check of shop fails");
  });

  test("the pages of members have no count of 0, and no tags that encode instances", async () => {
    const tags = { role: "web", "serf.instances": "9l8JgC", "svc.shop": "80:up", "svc.typo": "http" };
    const { page, server } = await open([madeUpMember(0, { tags })], "members");
    for (const view of ["members", "members/web-1"]) {
      await page.goto(`${server.url}#/${view}`);
      await expectText(page, /svc\.typo/);
      expect(await textOf(page)).not.toMatch(/Failed|9l8JgC|80:up/);
    }
  });

  test("a failed restart shows its last line of output as text, wherever it is listed", async () => {
    const { page, server } = await open([{ ...withShop({})[0]!, tags: { "serf.instances": "a" } }], "log");
    const results = [
      {
        node: "web-1",
        status: "failed",
        code: "script-failed",
        reason: "exit status 1",
        output: "one\n<b>no database\n\n",
        outputCut: false,
        durationMs: 1,
      },
    ];
    const deploy = { service: "shop", version: "2", restart: true } as const;
    const targets = { count: 1, nodes: ["web-1"], unreported: [] };
    const caller = { from: "lb", user: "", signer: "" };
    const listed = { id: "a", name: "deploy", state: "failed", deploy, problem: "", problems: [], targets, results };
    const run = toDashboardRun({ ...listed, ...caller } as never);
    const event = toRunEvent(run, 1);
    server.report(event);
    for (const path of ["deploys", "deploys/shop", "runs"])
      server.answers.set(`/v1/${path}`, { runs: [{ ...event, startedMs: 1 }], unanswered: [] });
    for (const view of ["", "services/shop", "runs", "events"]) {
      await page.goto(`${server.url}#/${view}`);
      await expectText(page, /restart.*web-1: <b>no database/s);
      expect(await textOf(page)).not.toMatch(/unsigned|exit status/);
    }
  });

  test("the question before a deploy says which member is down, and does not list it as a target", async () => {
    const { page } = await open(withShop({}), "services/shop");
    const results = [
      { node: "web-1", status: "unreachable", code: "was-down" },
      { node: "web-2", status: "skipped", code: "would-run" },
    ];
    const json = { state: "failed", results, facts: { unfinished: { "was-down": ["web-1"] } } };
    await page.route(/dryRun=true/, (route) => route.fulfill({ json }));
    await page.getByRole("button", { name: "Deploy" }).click();
    await page.getByLabel("Version", { exact: true }).fill("2");
    await page.keyboard.press("Enter");
    await expectText(
      page,
      /web-1 is down, and will be left out\.\s+Deploy version 2 of shop on this member\?\s+web-2\s/,
    );
  });

  test("the page of runs does not deny runs that it cannot read", async () => {
    const { page, server } = await open(withShop({}), "runs");
    server.answers.set("/v1/runs", { runs: [], unanswered: ["web-1"] });
    await expectText(page, /deploys\s+Cannot read the runs of web-1\./);
  });

  test("the overview explains an outage once, and does not blame the agent that sees it", async () => {
    const { page, server } = await open([{ ...withShop({})[0]!, status: "failed" }]);
    server.stats["serf"] = { health_score: "3" };
    await page.reload();
    await expectText(page, /agent failed/);
    expect((await textOf(page)).match(/agent failed|overloaded/g)).toEqual(["agent failed"]);
  });

  test("a service's page calls a new instance starting, lists each instance once, and has labels on a phone", async () => {
    const old = { ...shop, id: "old", tags: { version: "1" } };
    const fresh = { ...shop, id: "new", maintenance: "serf deploy", tags: { version: unknownVersion } };
    const members = [madeUpMember(0, { instances: [old, fresh], outdated: "" }), madeUpMember(1, { instances: [old] })];
    const { page, server } = await open(members, "services/shop");
    const progress = { targets: 2, done: 0, phases: [{ node: "web-1", phase: "running" }] };
    const facts = { counts: {}, unfinished: {}, problems: [] };
    const run = { id: "a", state: "running", by: "", summary: "", startedMs: 1, facts, progress };
    server.answers.set("/v1/deploys/shop", { runs: [{ ...run, deploy: { service: "shop", version: "2" } }] });
    await expectText(page, /Deploying 2/);
    const stops = page.getByRole("list", { name: "Instances" }).getByRole("listitem");
    expect.soft(await stops.allTextContents()).toEqual(["web-1→ 2starting", "2 instances on web-1, web-21up"]);
    expect.soft(await textOf(page)).not.toMatch(/drained|version unknown|outdated|web-2 · old/);
    await page.setViewportSize({ width: 390, height: 800 });
    expect(await page.getByRole("row", { name: /^starting web-1 · new .* Version ?→ 2/ }).count()).toBe(1);
  });

  test("events show a join in green, a short start as no failure, and a replaced instance in two rows", async () => {
    const withVerdict = (verdict: "up" | "down") => [
      madeUpMember(0, { instances: [{ ...shop, id: "4deb", verdict }] }),
    ];
    const { page, server } = await open(withVerdict("up"));
    const update = { kind: "member-update", members: withVerdict("up") } as const;
    server.report({ timeMs: 0, kind: "member-join", members: withVerdict("down") });
    for (const timeMs of [1_000, 60_000]) {
      server.report({ ...update, timeMs, instances: { down: ["shop/4deb"], up: [] } });
      server.report({ ...update, timeMs: timeMs + 1_000, instances: { down: [], up: ["shop/4deb"] } });
    }
    server.report({ ...update, timeMs: 70_000, changes: [{ services: ["shop"], text: "was removed" }] });
    await expectText(page, /was removed/);
    const texts = (shape: string) => page.locator(`.events .${shape} + .what`).allTextContents();
    expect.soft(await texts("alive")).toEqual(["shop on web-1 is up", "shop on web-1 is up", "web-1 joined"]);
    expect.soft(await texts("unhealthy")).toEqual(["shop on web-1 is down"]);
    expect(await texts("left")).toEqual(["An instance of shop on web-1 was removed"]);
    const changes = [
      { services: ["shop/4deb"], text: "was added" },
      { services: ["shop"], text: "was removed" },
    ];
    server.report({ ...update, timeMs: 80_000, changes });
    await expectText(page, /shop on web-1 was removed.*shop on web-1 was added.*shop on web-1 was removed/s);
  });

  test("the overview has one row for a member that is suspected again and again", async () => {
    const { page, server } = await open([madeUpMember(0)]);
    const members = [{ ...madeUpMember(0), suspicion: { accusers: [{ name: "lb", sinceMs: 0 }] } }] as Member[];
    for (const timeMs of [1_000, 2_000, 3_000]) server.report({ timeMs, kind: "member-suspicion", members });
    server.report({ timeMs: 4_000, kind: "member-join", members: [madeUpMember(1)] });
    await expectText(page, /web-2 joined/);
    expect(await page.locator(".events .what").allTextContents()).toEqual(["web-2 joined", "web-1 suspected by lb"]);
  });

  test("the tabs fit one row of a phone, and lead to the balancers and to a map that names failed members", async () => {
    const { page, server } = await open([...withShop({}), madeUpMember(1, { status: "failed" })], "services");
    server.answers.set("/v1/outages", { nowMs: 1e6, watched: [], services: [] });
    await page.setViewportSize({ width: 360, height: 800 });
    expect.soft((await page.getByRole("navigation").boundingBox())!.height).toBeLessThan(50);
    await expectText(page, /▾\sfailed\sdeploy/);
    await page.getByRole("link", { name: "load balancers" }).click();
    expect(page.url()).toContain("#/balancers");
    await page.getByRole("link", { name: "Members", exact: true }).click();
    await page.getByRole("button", { name: "Map" }).click();
    await expectText(page, /not measured: web-2/);
  });

  test.each([
    [4, /problem\.\s+Seen/],
    [3, /in full: 3 of 4/],
  ])("the doctor counts the examined members only if some are missing: %i of 4", async (examined, wanted) => {
    const { page, server } = await open(hundred);
    const counts = { examinedCount: examined, memberCount: 4 };
    server.answers.set("/v1/doctor", { agent: "lb", verdict: "healthy", findings: [], ...counts });
    await page.getByRole("link", { name: "Doctor" }).click();
    await expectText(page, wanted);
  });

  test("the empty page of balancers suggests a plugin only if the agent can run one", async () => {
    const { page, server } = await open(withShop({}), "balancers");
    server.answers.set("/v1/balancers", { pools: [] });
    await page.getByText("this agent runs none").waitFor();
    server.answers.set("/v1/plugins", { plugins: [] });
    await page.reload();
    await page
      .getByText(`serf plugin install haproxy pools='[{"name":"shop","service":"shop","bind":"127.0.0.1:8080"}]'`)
      .waitFor();
  });

  test("the dashboard's tile view is stored in the URL, and can be navigated with the keyboard", async () => {
    const members = Array.from({ length: 10_000 }, (_, i) => madeUpMember(i, { name: `node-${i + 1}` }));
    const { page } = await open(
      [madeUpMember(0, { name: "broken", status: "failed" }), ...members],
      "members?tag=role",
    );
    await page.getByRole("button", { name: "Tiles" }).click();
    const list = page.getByRole("list", { name: "Members" });
    await list.getByRole("link", { name: "broken, Failed" }).waitFor();
    const drawn = await list.getByRole("listitem").count();
    expect(drawn).toBeGreaterThan(500);
    expect(drawn).toBeLessThan(4_000);
    expect(await page.locator(".tile[tabindex='0']").count()).toBe(1);
    await page.locator(".tile[tabindex='0']").focus();
    const focused = (): Promise<string | null> => page.locator(":focus").getAttribute("aria-label");
    for (const key of ["ArrowRight", "ArrowRight", "ArrowLeft"]) await page.keyboard.press(key);
    expect(await focused()).toBe("node-1, Alive");
    await page.keyboard.press("End");
    await waitFor(async () => (await focused()) === "node-10000, Alive", { what: "the focus on the last tile" });
    expect(page.url()).toContain("#/members?tag=role&view=tiles");
    await page.reload();
    await list.waitFor();
    await page.getByRole("button", { name: "Failed 1" }).click();
    await page.getByRole("link", { name: "broken, Failed" }).click();
    await page.getByRole("heading", { name: "broken" }).waitFor();
  });

  test("the dashboard renders only the visible rows of 10,000 members, and arrow keys move past them", async () => {
    const { page } = await open(
      Array.from({ length: 10_000 }, (_, i) => madeUpMember(i, { name: `node-${i + 1}` })),
      "members",
    );
    const rows = page.locator("tbody tr");
    await rows.first().waitFor();
    expect(await rows.count()).toBeLessThan(60);
    await page.getByRole("link", { name: "node-1", exact: true }).focus();
    for (let i = 0; i < 100; i++) await page.keyboard.press("ArrowDown");
    const focused = (): Promise<string | null> => page.locator(":focus").textContent();
    await waitFor(async () => (await focused()) === "node-101", { what: "the focus on the 101st member" });
  });
});
