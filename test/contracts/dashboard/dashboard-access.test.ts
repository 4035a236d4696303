/** Who may use the dashboard's server, and how much. */

import { statSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { userEvent } from "../../support/fakes/agent-stand-in.ts";
import { anonymous, ask, askJson, EventStream, loggedIn, serveDashboard } from "../../support/fakes/dashboard.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

describe("dashboard with its own token", () => {
  test("only requests from this machine get the members without the token", async () => {
    const { token, url } = await serveDashboard({ token: "", publicUrl: "https://ops.example/serf/" });
    const { port } = new URL(url);
    const status = async (headers: Record<string, string>, path = "/v1/members") =>
      (await ask(url + path, { headers: { ...anonymous, ...headers } })).status;
    for (const Host of [`127.0.0.1:${port}`, `localhost:${port}`, "[::1]:80", "LOCALHOST"])
      expect(await status({ Host }), Host).toBe(200);
    for (const Host of ["attacker.example", "127.0.0.1.attacker.example", "10.0.0.1", "localhost.", "ops.example"])
      expect([await status({ Host }), await status({ Host, Authorization: `Bearer ${token}` })], Host).toEqual([
        401, 200,
      ]);
    expect(await status({ "X-Forwarded-For": "192.0.2.1" })).toBe(401);
    expect(await status({ Forwarded: "for=192.0.2.1" })).toBe(401);
    expect(await status({}, "/serf/v1/members")).toBe(401);
    expect(await status({ Host: "x@localhost" })).toBe(400);
  });

  test("behind a proxy at the root of a site, no request counts as local", async () => {
    const { url } = await serveDashboard({ token: "", publicUrl: "https://ops.example/" });
    expect((await ask(`${url}/v1/members`, { headers: anonymous })).status).toBe(401);
  });

  test("the token is saved for the dashboard's user alone, and an empty file or token lets nobody in", async () => {
    const tokenDirectory = await sandbox.folder();
    const file = join(tokenDirectory, "token");
    const start = () => serveDashboard({ token: "", tokenDirectory });
    writeFileSync(file, "\r\n", { mode: 0o644 });
    const { token, url } = await start();
    expect([token.length, statSync(file).mode & 0o777]).toEqual([22, 0o600]);
    expect((await ask(`${url}/login`, { method: "POST", body: "token=" })).status).toBe(401);
    expect((await start()).token).toBe(token);
    writeFileSync(file, "\ufeffedited\r\n");
    expect((await start()).token).toBe("edited");
  });

  test("a dashboard that cannot save its token says so, and still demands a token", async () => {
    const warnings: string[] = [];
    const { url } = await serveDashboard({ token: "", tokenDirectory: "/dev/null/x", warn: (it) => warnings.push(it) });
    expect(warnings).toEqual([expect.stringContaining("The token cannot be saved")]);
    await askJson(`${url}/v1/keys`, { headers: anonymous }, 401);
  });

  test("the dashboard refuses cross-site requests, but allows a link to its page", async () => {
    const { url } = await serveDashboard();
    const status = async (headers: Record<string, string>, method = "GET") =>
      (await ask(url, { method, headers })).status;
    expect(await status({ Origin: url })).toBe(200);
    expect(await status({ Origin: "https://attacker.example" })).toBe(403);
    expect(await status({ Origin: "null" })).toBe(403);
    expect(await status({ Origin: "http://127.0.0.1:1" })).toBe(403);
    expect(await status({ "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors" })).toBe(403);
    expect(await status({ "Sec-Fetch-Site": "same-site", "Sec-Fetch-Mode": "no-cors" })).toBe(403);
    expect(await status({ "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate" })).toBe(200);
    expect(await status({ "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate" }, "POST")).toBe(403);
  });

  test.each([
    ["0.0.0.0:0", "a token and a TLS certificate with its key"],
    ["[::]:0", "a token and a TLS certificate with its key"],
  ])("the dashboard refuses to listen on %s without a token and TLS", async (listen, missing) => {
    await expect(serveDashboard({ listen, token: "" })).rejects.toThrow(
      `Refusing to listen on ${listen}, which other machines can reach, without a token and TLS. Set ${missing}, or use 127.0.0.1.`,
    );
    await expect(serveDashboard({ listen, token: "t" })).rejects.toThrow(
      "Set a TLS certificate with its key, or use 127.0.0.1.",
    );
  });
});

describe("dashboard with a token", () => {
  test("the dashboard accepts its token as a bearer header or through the login form", async () => {
    const { url } = await serveDashboard({ token: "s3cret" });
    const members = `${url}/v1/members`;
    expect((await askJson(members, {}, 401)).detail).toContain("Authorization: Bearer TOKEN");
    await askJson(members, { headers: { Authorization: "Bearer s3cre" } }, 401);
    await askJson(members, { headers: { Authorization: "Bearer s3cret" } });
    await askJson(members, { headers: { Authorization: "Bearer s3cret", Host: "dashboard.example" } });

    expect(await ask(url)).toMatchObject({
      status: 401,
      text: expect.stringContaining('method="post"'),
    });
    const [, style = ""] = /rel="stylesheet" href="(.+?)"/.exec((await ask(url)).text) ?? [];
    expect(await ask(new URL(style, url).href)).toMatchObject({
      status: 200,
      text: expect.stringContaining(".login{"),
    });
    expect((await ask(`${url}/app.js`)).status).toBe(401);
    const logIn = (token: string) => ask(`${url}/login`, { method: "POST", body: `token=${token}` });
    expect(await logIn("wrong")).toMatchObject({ status: 401, text: expect.stringContaining("not the token") });
    const { headers, status } = await logIn("s3cret");
    expect([status, headers.location]).toEqual([303, "./"]);
    const [cookie = ""] = headers["set-cookie"] ?? [];
    expect(cookie).toMatch(/^serf-dashboard-[\w-]{8}=[\w-]{43}; HttpOnly; SameSite=Strict$/);
    await askJson(members, { headers: { ...anonymous, Cookie: `other=1; ${cookie.split(";")[0]}` } });
    await askJson(members, { headers: { ...anonymous, Cookie: "serf-dashboard=s3cret" } }, 401);
    await askJson(members, { headers: { ...anonymous, Cookie: `${cookie.split("=")[0]}=s3cret` } }, 401);
  });

  test("a browser stays logged in to two dashboards of one host", async () => {
    const urls: string[] = [];
    const jar = new Map<string, string>();
    for (const token of ["one", "two"]) {
      const { url } = await serveDashboard({ token });
      const { headers } = await ask(url, { method: "POST", body: `token=${token}` });
      const [cookie = ""] = headers["set-cookie"]![0]!.split(";");
      jar.set(cookie.split("=")[0]!, cookie);
      urls.push(url);
    }
    for (const url of urls)
      await askJson(`${url}/v1/members`, { headers: { ...anonymous, Cookie: [...jar.values()].join("; ") } });
    await askJson(`${urls[0]}/v1/members`, { headers: { ...anonymous, Cookie: [...jar.values()][1]! } }, 401);
  });
});

describe("dashboard limits", () => {
  test("the dashboard refuses an oversized request body and oversized headers", async () => {
    const { url } = await serveDashboard({ limits: { bodyBytesMax: 10, headerBytesMax: 1_000 }, token: "t" });
    const body = "token=tttttttt";
    expect((await askJson(`${url}/login`, { method: "POST", body }, 413)).detail).toBe(
      "The request body has more than 10 bytes.",
    );
    expect((await ask(url, { headers: { Large: "x".repeat(2_000) } })).status).toBe(431);
  });

  test("the dashboard answers requests over the rate limit with status 429", async () => {
    const { url } = await serveDashboard({ limits: { requestsPerSecond: 0.01, requestsAtOnceMax: 3 } });
    const answers = [await ask(url), await ask(url), await ask(url), await ask(url)];
    expect(answers.map(({ status }) => status)).toEqual([200, 200, 200, 429]);
    expect(answers.at(-1)?.headers["retry-after"]).toBe("1");
  });

  test("unauthenticated clients do not use up the rate limit of dashboard clients with the token", async () => {
    const { url } = await serveDashboard({ token: "t", limits: { requestsPerSecond: 0.01, requestsAtOnceMax: 2 } });
    const answers = [await ask(url), await ask(url), await ask(url)];
    expect(answers.map(({ status }) => status)).toEqual([401, 401, 429]);
    expect((await ask(url, { headers: { Authorization: "Bearer t" } })).status).toBe(200);
  });

  test("the dashboard does not disconnect a client that waits for a slow answer", async () => {
    const { agent, url } = await serveDashboard({ limits: { stalledMsMax: 100 } });
    const asked = askJson(`${url}/v1/queries/load`, { method: "POST" });
    await new Promise((resolve) => setTimeout(resolve, 500));
    agent.asked.ended?.("complete");
    expect(await asked).toEqual({ acks: [], responses: [], unanswered: ["one", "two"] });
  });

  test("the dashboard refuses event streams over the limit until another stream ends", async () => {
    const { url } = await serveDashboard({ limits: { streamsMax: 1 } });
    const first = await fetch(`${url}/v1/events`, { headers: loggedIn });
    expect((await askJson(`${url}/v1/events`, {}, 503)).detail).toContain("1 streams are open, which is the limit");
    await first.body!.cancel();
    await expect.poll(async () => (await ask(`${url}/v1/events`, { method: "HEAD" })).status).toBe(200);
  });

  test("a slow reader of the dashboard's event stream loses old events and gets their count", async () => {
    const { agent, url } = await serveDashboard({ pollMs: 60_000 });
    const { hostname, port } = new URL(url);
    const socket = connect(Number(port), hostname);
    socket.write(`GET /v1/events HTTP/1.1\r\nHost: ${hostname}\r\nAuthorization: ${loggedIn.Authorization}\r\n\r\n`);
    await new Promise((resolve) => socket.once("data", resolve));
    socket.pause();
    const watcher = await EventStream.open(`${url}/v1/events`);
    const payload = "x".repeat(8_000);
    for (let i = 0; i < 6_000; i++) {
      agent.raise(userEvent(String(i), payload));
      // The agent's own queue for its client is not what is tested.
      if (i % 100 === 99) while ((await watcher.next()).data.name !== String(i));
    }
    let text = "";
    socket.on("data", (part) => (text += part)).resume();
    await expect.poll(() => text.includes('"name":"5999"'), { timeout: 10_000 }).toBe(true);
    socket.destroy();
    const received = [...text.matchAll(/"name":"(\d+)"/g)].length;
    const missed = [...text.matchAll(/"kind":"missed","count":(\d+)/g)].reduce(
      (sum, [, count]) => sum + Number(count),
      0,
    );
    expect(missed).toBeGreaterThan(1_000);
    expect(received + missed).toBe(6_000);
  });
});
