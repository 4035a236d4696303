/** The dashboard's forms and filters in a real browser, with the real server and a stand-in for its agent. */

import { type Browser, chromium } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { AgentStandIn, member, userEvent } from "../../support/fakes/agent-stand-in.ts";
import { loggedIn, serveDashboard } from "../../support/fakes/dashboard.ts";
import { requirePeer } from "../../support/peers/peers.ts";

const executablePath = requirePeer("chromium");

describe.skipIf(executablePath === undefined)("the dashboard's forms", () => {
  let browser: Browser;

  beforeAll(async () => {
    browser = await chromium.launch({ executablePath: executablePath!, args: ["--no-sandbox"] });
  });

  afterAll(() => browser?.close());

  /** Opens a view of the agent of "one". */
  async function open(view: string) {
    const agent = new AgentStandIn();
    agent.membersNow = ["one", "web-2", "web-3"].map((name) => member(name, "alive", { role: name.slice(0, 3) }));
    agent.stats = () => ({ agent: { name: "one" }, event_handlers: { "user:sale": "cat", "query:hello": "echo" } });
    const { url } = await serveDashboard({ pollMs: 500 }, agent);
    const page = await browser.newPage({ extraHTTPHeaders: loggedIn, timezoneId: "UTC" });
    onTestFinished(() => page.close());
    await page.goto(`${url}/#/${view}`);
    const field = (label: string) => page.getByLabel(label, { exact: true });
    const button = (name: string) => page.getByRole("button", { name });
    return { agent, button, field, page, url };
  }

  test("an event needs a name, and is sent once for a slow double click or a held Enter key", async () => {
    const { agent, button, field, page } = await open("events");
    await field("Name").fill("  ");
    await button("Send event").click();
    expect(await page.getByRole("alert").textContent()).toBe("Name: enter more than spaces.");

    await field("Name").fill("clicked");
    await button("Send event").click();
    await page.getByText("Event clicked sent.").waitFor();
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });

    await field("Name").fill("held");
    await page.keyboard.down("Enter");
    await page.getByText("Event held sent.").waitFor();
    await page.keyboard.down("Enter");
    await page.keyboard.up("Enter");

    await field("Name").fill("last");
    await button("Send event").click();
    await page.getByText("Event last sent.").waitFor();
    expect(agent.calls.map(([, name]) => name)).toEqual(["clicked", "held", "last"]);
  });

  test("the form of queries suggests a handler, names a wrong field, and lists a query to other members", async () => {
    const { agent, button, field, page } = await open("events");
    await field("Query").check();
    expect(await field("Name").getAttribute("placeholder")).toBe("such as hello");
    await field("Name").fill("hello");
    await field("Only these members").fill("web-2, web-9");
    await button("Send query").click();
    await page.getByText('Only these members: no member has the name "web-9".').waitFor();

    await field("Only these members").fill("web-2, web-3");
    await field("Time limit").fill("5");
    await button("Send query").click();
    await page.getByText('Time limit: use a duration such as 500ms or 5s, not "5".').waitFor();
    expect(await page.locator(".answers").count()).toBe(0);

    await field("Time limit").fill("5s");
    await button("Send query").click();
    await page.locator(".what").getByText("hello").waitFor();
    expect(agent.calls).toMatchObject([["query", "hello", [], { filterNodes: ["web-2", "web-3"] }]]);
  });

  test("the filter of events includes the minute of its end", async () => {
    const { agent, field, page } = await open("events");
    agent.raise(userEvent("sale"));
    const time = await page.locator(".events time").getAttribute("datetime");
    await field("Search events").fill("other");
    await page.getByText("No event matches the filter.").waitFor();
    await field("Until").fill(time!.slice(0, 16));
    await field("Search events").fill("sale");
    await page.locator(".what").getByText("sale").waitFor();
  });

  test("the own member has a form for tags, which outlasts a lost connection, and others have a command", async () => {
    const { agent, button, field, page, url } = await open("members/one");
    await field("Tag").fill("zone");
    await field("Value").fill("a");
    await page.context().setOffline(true);
    await page.getByText("No connection to the server. Trying").waitFor();
    await page.context().setOffline(false);
    await button("Set tag").click();
    await page.getByText("The tag zone is set.").waitFor();
    await button("Remove tag").click();
    await page.getByText("The tag zone is unset.").waitFor();
    expect(agent.calls).toEqual([
      ["updateTags", { zone: "a" }, []],
      ["updateTags", {}, ["zone"]],
    ]);
    await page.goto(`${url}/#/members/web-2`);
    await page.getByText("serf tags -set role=web").waitFor();
    expect(await field("Tag").count()).toBe(0);
  });
});
