/** The webhook plugin beside real agents, installed as an operator does it. */

import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { connectSerf } from "../../../src/client/index.ts";
import { askAgent, fastest } from "../../support/agents/ask-agent.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const token = "correct-horse-battery";
const sandbox = useSandbox();
const hook = createServer();
afterAll(() => {
  hook.close();
  hook.closeAllConnections();
});

test("the webhook plugin takes events and queries by HTTP, posts cluster events, and leaks no secret", async () => {
  const posted: { readonly event: string; readonly body: Record<string, unknown> }[] = [];
  hook.on("request", async (request, response) => {
    let text = "";
    for await (const chunk of request) text += chunk;
    posted.push({ event: String(request.headers["serf-event"]), body: JSON.parse(text) as Record<string, unknown> });
    response.end();
  });
  hook.listen(0, "127.0.0.1");
  await once(hook, "listening");

  const folder = await sandbox.folder();
  const a = await sandbox.startAgent({ kind: "ours", name: "a", args: [`-plugin-dir=${folder}`] });
  const b = await sandbox.startAgent({
    kind: fastest,
    name: "b",
    join: [a],
    args: ["-event-handler=query:load=echo 0.5"],
  });
  const port = await sandbox.port();
  const url = `http://127.0.0.1:${(hook.address() as AddressInfo).port}/hooks/hush-url`;
  const urls = [{ name: "chat", url, secret: "hush-key", events: ["user:deploy", "query:load", "member-leave"] }];
  const options = [`urls=${JSON.stringify(urls)}`, `listen=${port}`, `token=${token}`];
  const installed = await askAgent(a, "plugin", "install", "webhook", ...options);
  expect(installed).toMatchObject({ code: 0 });

  const post = (path: string, body: string) =>
    fetch(`http://127.0.0.1:${port}${path}`, { method: "POST", body, headers: { Authorization: `Bearer ${token}` } });
  expect((await post("/event/deploy", "v1")).status).toBe(202);
  await waitFor(() => expect(b.log).toContain("user-event: deploy"), { what: "b to hear of it", witnesses: [a, b] });
  expect(await (await post("/query/load", "")).json()).toMatchObject({
    query: { name: "load", responses: [{ from: "b", payload: "0.5\n" }] },
  });
  expect((await post("/event/deploy", "x".repeat(1000))).status).toBe(413);
  expect(await b.leave()).toBe(0);
  await waitFor(() => expect(posted).toHaveLength(3), { what: "the chat to hear of all", witnesses: [a] });
  expect(posted).toMatchObject([
    { event: "user", body: { node: "a", event: { name: "deploy", payload: "v1" } } },
    { event: "query", body: { query: { name: "load", responses: [{ from: "b" }] } } },
    { event: "member-leave", body: { members: [{ name: "b", status: "left" }] } },
  ]);

  const client = await connectSerf({ address: a.rpcAddress });
  const views = JSON.stringify([await client.plugin("list", {}), await client.plugin("info", { name: "webhook" })]);
  client.close();
  expect(views).toContain(`listens at 127.0.0.1:${port}; 1 URL: 3 sent, 0 waiting, 0 dropped`);
  for (const output of [views, a.log]) for (const word of ["hush-", token]) expect(output).not.toContain(word);
  expect(await readFile(join(folder, "webhook.json"), "utf8")).toContain(token);
});

test("with DEBUG=*, a post through a proxy logs neither the proxy's password nor the webhook's URL", async () => {
  const asked: unknown[] = [];
  const proxy = createServer((request, response) => {
    asked.push(request.url);
    response.end();
  });
  onTestFinished(() => void proxy.close());
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const env = { DEBUG: "*", http_proxy: `http://me:hush-password@127.0.0.1:${(proxy.address() as AddressInfo).port}` };
  const agent = await sandbox.startAgent({
    kind: "ours",
    name: "c",
    env,
    args: [`-plugin-dir=${await sandbox.folder()}`],
  });
  const urls = [{ name: "chat", url: "http://chat.example/hush-url", events: ["user"] }];
  await askAgent(agent, "plugin", "install", "webhook", `urls=${JSON.stringify(urls)}`);
  await askAgent(agent, "event", "deploy");
  await waitFor(() => expect(asked).toEqual([urls[0].url]), { what: "the post", witnesses: [agent] });
  await agent.leave();
  expect(agent.log).not.toContain("hush-");
});
