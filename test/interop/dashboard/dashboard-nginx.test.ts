/** An operator's day in a real browser: real agents and handlers, behind nginx with TLS as docs/reference/HTTP.md sets it up. */

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { serfCommand } from "../../support/agents/serf-command.ts";
import { serveDashboard } from "../../support/fakes/dashboard.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();
const [executablePath, nginx] = [requirePeer("chromium"), requirePeer("nginx")];
const withPeers = test.skipIf(executablePath === undefined || nginx === undefined);
const [, snippet = ""] = /```nginx\n(.*?)```/s.exec(
  readFileSync(new URL("../../../docs/reference/HTTP.md", import.meta.url), "utf8"),
)!;

const documented = (path: string, url: string) => snippet.replace("/serf/", path).replace("http://127.0.0.1:7380", url);

async function startNginx(port: number, locations: string): Promise<void> {
  const folder = await sandbox.folder();
  const kind =
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=ops.test -keyout key -out cert";
  execFileSync("openssl", kind.split(" "), { cwd: folder, stdio: "ignore" });
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const server = `server { listen 127.0.0.1:${port} ssl; ${locations} }`;
  const http = ["access_log off; ssl_certificate cert; ssl_certificate_key key;", ...temporary, server].join("\n");
  writeFileSync(`${folder}/conf`, `daemon off; master_process off; pid pid; events {} http { ${http} }`);
  const program = new RunningProcess(nginx!, ["-e", "stderr", "-p", folder, "-c", "conf"], { title: "nginx" });
  onTestFinished(async () => void (await program.kill()));
  await waitFor(() => readFileSync(`${folder}/pid`).length > 0, { what: "nginx", witnesses: [program] });
}

async function openBrowser() {
  const args = ["--no-sandbox", "--no-proxy-server", "--host-resolver-rules=MAP ops.test 127.0.0.1, MAP * ~NOTFOUND"];
  const browser = await chromium.launch({ executablePath: executablePath!, args });
  onTestFinished(() => browser.close());
  const context = await browser.newContext({ ignoreHTTPSErrors: true });
  return { context, page: await context.newPage() };
}

/** Starts a dashboard behind nginx, and logs in by typing the token. Without a token, it follows the login link. */
async function logIn(path: string, token: string) {
  const port = await sandbox.port();
  const publicUrl = `https://ops.test:${port}${path}`;
  const isPlain = path === "/stripped/";
  const { url, loginLink } = await serveDashboard({ token, ...(!isPlain && { publicUrl }), pollMs: 2_000 });
  await startNginx(port, documented(path, isPlain ? `${url}/` : url));
  const { context, page } = await openBrowser();
  expect((await page.goto(`${publicUrl}v1/members`))?.status()).toBe(401);
  if (token === "") {
    await page.goto(loginLink.replace(`${url}/`, publicUrl), { waitUntil: "commit" });
    await page.waitForURL(publicUrl);
  }
  await page.goto(`${publicUrl}#/events`);
  if (token !== "") {
    await page.getByLabel("Token").fill(token);
    await page.keyboard.press("Enter");
  }
  await page.getByLabel("Name", { exact: true }).waitFor();
  return { context, page };
}

withPeers.for(["/", "/serf/", "/stripped/"].flatMap((path) => ["s3cret", ""].map((token) => ({ path, token }))))(
  "the dashboard works behind nginx at $path, with the token '$token'",
  { timeout: 240_000 },
  async ({ path, token }) => {
    const { context, page } = await logIn(path, token);
    await page.getByLabel("Name", { exact: true }).fill("deploy");
    await page.keyboard.press("Enter");
    await page.getByText("Event deploy sent.").waitFor();
    expect(await context.cookies()).toMatchObject([{ secure: true, httpOnly: true, path: path.slice(0, -1) || "/" }]);
  },
);

withPeers(
  "the dashboard works behind nginx in many tabs",
  async () => {
    const { context, page } = await logIn("/stripped/", "");
    // One more than a browser has connections to a server.
    while (context.pages().length < 7) {
      const [tab] = await Promise.all([context.waitForEvent("page"), page.evaluate("void open(location.href)")]);
      await tab.getByText("Live", { exact: true }).waitFor();
    }
  },
  240_000,
);

withPeers(
  "the dashboard shows a failed deploy, a failing check and a crash, and the crash also after a restart",
  async () => {
    const [port, httpPort, apiPort] = [await sandbox.port(), await sandbox.port(), await sandbox.port()];
    let broken = "";
    const api = createServer(({ url }, response) => response.writeHead(url === broken ? 503 : 200).end());
    api.listen(apiPort, "127.0.0.1");
    onTestFinished(() => void api.close().closeAllConnections());
    const agents: Agent[] = [];
    for (const name of ["web-1", "eu/web-2", "web-3"]) {
      const service = { name: "api", port: apiPort, check: { http: `/${name}`, interval: "300ms", timeout: "20s" } };
      const script = name === "web-1" ? "echo '<b>disk full</b>'; exit 3" : "read -r v && echo installed $v";
      const args = [`-service=${JSON.stringify(service)}`, `-event-handler=run:deploy=${script}`];
      agents.push(await sandbox.startAgent({ kind: "ours", name, args, join: agents.slice(0, 1) }));
    }
    const publicUrl = `https://ops.test:${port}/serf/`;
    const flags = [
      `-rpc-addr=${agents[0]!.rpcAddress}`,
      `-http-addr=127.0.0.1:${httpPort}`,
      `-public-url=${publicUrl}`,
      `-data-dir=${await sandbox.folder()}`,
    ];
    const dashboard = sandbox.startCommand("ours", ["dashboard", ...flags]);
    await waitFor(() => dashboard.stdout.includes("http"), { what: "the dashboard", witnesses: [dashboard] });
    await startNginx(port, documented("/serf/", `http://127.0.0.1:${httpPort}`));
    const { page } = await openBrowser();
    const see = (text: string | RegExp) => page.getByText(text).first().waitFor();
    const go = (view: string) => page.goto(`${publicUrl}#/${view}`);
    await page.goto((await serfCommand("ours", ["dashboard", "-login", ...flags])).stdout, { waitUntil: "commit" });
    await see("All 3 members are alive");

    await go("runs");
    for (const [label, text] of Object.entries({ Handler: "deploy", Payload: "v2", Batch: "1" }))
      await page.getByLabel(label).fill(text);
    const click = (name: string) => page.getByRole("button", { name }).click();
    await page.getByLabel("Only with tags").fill("role=");
    await click("Start run");
    await see("the value of the tag role, or a choice in it, is empty");
    await page.getByLabel("Only with tags").fill("late=^$");
    await agents[2]!.command(["tags", "-set", "late=1"]);
    await waitFor(async () => (await agents[0]!.members()).some(({ tags }) => "late" in tags), { what: "the tag" });
    await click("Start run");
    await see("Run deploy on these 2 members, 1 at a time?");
    await agents[2]!.command(["tags", "-delete", "late"]);
    await waitFor(async () => (await agents[0]!.members()).every(({ tags }) => !("late" in tags)), { what: "no tag" });
    await click("Yes, run it");
    await see("The targets have changed, and nothing was run");
    await see("eu/web-2, web-1, web-3");
    expect(agents.filter(({ log }) => log.includes("of 'deploy'"))).toEqual([]);
    await click("Yes, run it");
    await see("The run deploy did not succeed");
    await see("1 ok, 1 failed, 1 skipped");
    expect(await page.locator("pre").allTextContents()).toEqual(["<b>disk full</b>\n", "installed v2\n"]);

    broken = "/eu/web-2";
    await go("");
    await see("Checks fail on 1 of 3 members");
    await page.locator(".troubled").getByText("eu/web-2").click();
    await page.locator("pre").getByText("503").waitFor();
    await see("api on eu/web-2 is down");
    await page.locator(".events code").getByText("503").first().waitFor();

    await agents[2]!.process.kill();
    await go("members/web-3");
    await see("Connection refused");
    await see("refused connections: reported by");
    await page.getByText("Search the agent's log").click();
    await see("EventMemberFailed: web-3");
    await go("doctor");
    await page.locator(".finding").getByText("web-3").first().waitFor();

    await go("");
    await Promise.all([dashboard.kill(), agents[0]!.process.kill()]);
    await see("The state of the cluster is unknown");
    await sandbox.startAgent({ kind: "ours", name: "web-1", place: agents[0]!.place, join: [agents[1]!] });
    sandbox.startCommand("ours", ["dashboard", ...flags]);
    await see("agent failed on web-3");
    await go("members/web-3");
    await see("Connection refused");
  },
  240_000,
);
