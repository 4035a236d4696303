/** Deploys of instances with a `url`, behind a proxy that serf-ts does not know. */

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo } from "node:net";
import { describe, type ExpectStatic, test } from "vitest";
import { connectSerf } from "../../../src/client/index.ts";
import { sitesOf } from "../../../src/services/view/sites.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { Sandbox } from "../../support/sandbox.ts";

interface Context {
  readonly expect: ExpectStatic;
  onTestFinished(cleanup: () => Promise<void>): void;
}

/** Each version passes its own check. The file `url-NAME` replaces the URL on one member. */
const script = (startsFirst: boolean) => `set -e
read -r version
echo "$SERF_SELF_NAME $version" >>order
url=$(cat "url-$SERF_SELF_NAME" 2>/dev/null || cat url)
serf register -id "${startsFirst ? "v$version" : "shop"}" -tag "runs=$version" -url "$url" "shop:$(cat port)/" >/dev/null
${startsFirst ? "" : "exit"}
old=$(serf cutover) || { [ $? != 1 ] || serf deregister -id "v$version" shop >/dev/null; exit 1; }
for id in $old; do serf deregister -id "$id" shop >/dev/null; done`;

async function listen(sandbox: Sandbox, server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  sandbox.onClose(async () => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

/** The members serve version 1. Visitors get status 500 as soon as the version "bad" takes requests. */
async function startSite({ expect, onTestFinished }: Context, size: number, startsFirst: boolean) {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.close());
  const folder = await sandbox.folder();
  const write = (name: string, text: string | number) => writeFileSync(`${folder}/${name}`, String(text));
  const prelude = `cd ${folder}; serf() { "${process.execPath}" "${process.cwd()}/dist/serf.cjs" "$@"; }`;
  const handler = {
    events: "run:deploy",
    script: `${prelude}\n${script(startsFirst)}`,
    start_first: startsFirst ? ["shop"] : [],
  };
  const names = Array.from({ length: size }, (_, at) => `web-${at + 1}`);
  const places = await Promise.all(
    names.map(async () => ({ bindPort: await sandbox.port(), rpcPort: await sandbox.port() })),
  );
  const start = (at: number) => {
    const args = [`-data-dir=${folder}/data-${at}`, `-event-handler=${JSON.stringify(handler)}`];
    const join = size > 1 ? [`-retry-join=127.0.0.1:${places[at === 0 ? 1 : 0]!.bindPort}`] : [];
    return sandbox.startAgent({ kind: "ours", name: names[at]!, args: [...args, ...join], place: places[at]! });
  };
  const agents = await Promise.all(names.map((_, at) => start(at)));
  const client = await connectSerf({ address: agents[0]!.rpcAddress, reconnect: true });
  sandbox.onClose(async () => client.close());
  await expect.poll(() => client.members({ status: "alive" })).toHaveLength(size);
  /** With `only`, the proxy knows just that version. */
  const proxy = { only: "", status: 200, requests: 0, failsUntil: 0 };
  const answer: RequestListener = async (_, response) => {
    proxy.requests += 1;
    const instances = await client.services("shop").catch(() => []);
    const usable = instances.filter(({ serving, tags }) => (proxy.only ? tags["runs"] === proxy.only : serving));
    const isBad = usable.some(({ tags }) => tags["runs"] === "bad");
    response
      .writeHead(usable.length === 0 || proxy.requests <= proxy.failsUntil ? 502 : isBad ? 500 : proxy.status)
      .end();
  };
  const url = `http://127.0.0.1:${await listen(sandbox, createServer(answer))}/health`;
  write("url", url);
  write(
    "port",
    await listen(
      sandbox,
      createServer((_, response) => response.end()),
    ),
  );
  const deploy = (version: string, ...flags: string[]) =>
    commandHere(["deploy", "-drain=50ms", ...flags, "shop", version], { SERF_RPC_ADDR: agents[0]!.rpcAddress });
  const first = await deploy("1", ...names.map((name) => `-node=${name}`));
  expect([first.code, first.stderr]).toEqual([0, expect.stringContaining(`Checked ${url}: HTTP 200\n`)]);
  write("order", "");
  return {
    client,
    deploy,
    proxy,
    sandbox,
    url,
    write,
    order: () => readFileSync(`${folder}/order`, "utf8").trim().split("\n").join(", "),
    serving: async () => (await client.services("shop")).flatMap(({ serving, tags }) => (serving ? tags["runs"] : [])),
    restart: async (at: number) => {
      await agents[at]!.process.kill();
      agents[at] = await start(at);
    },
  };
}

/** Ends the wait for a broken URL after the first series of requests. */
const shortWait = "-health-timeout=10s";
const wayBack = /To go back:\n {2}serf rollback (-\S+ )+shop\n/;

describe.skipIf(process.platform === "win32").concurrent("deploys with a URL", () => {
  test("a cutover goes back if the URL fails when the old instance is drained", async (context) => {
    const { deploy, serving, url } = await startSite(context, 1, true);
    const { code, stdout } = await deploy("bad");
    context.expect([code, await serving()]).toEqual([1, ["1"]]);
    context.expect(stdout).toContain(`${url} worked before, and now fails: HTTP 500. So the cutover goes back`);
    context.expect(stdout).toMatch(/\nVersion 1 still serves on web-1\.\n$/);
    context.expect(stdout).not.toMatch(wayBack);
    context.expect([(await deploy("2")).code, await serving()]).toEqual([0, ["2"]]);
  });

  test("a cutover also goes back if the site was still starting at the start of the deploy", async (context) => {
    const { deploy, proxy, restart, serving } = await startSite(context, 1, true);
    proxy.status = 503;
    await restart(0);
    proxy.failsUntil = proxy.requests + 3;
    proxy.status = 200;
    context.expect([(await deploy("bad")).code, await serving()]).toEqual([1, ["1"]]);
  });

  test("a proxy that still knows only the old instance fails the deploy, and the way back works", async (context) => {
    const { deploy, proxy, url } = await startSite(context, 1, true);
    proxy.only = "1";
    const { code, stderr, stdout } = await deploy("2", shortWait);
    context.expect([code, stderr.includes("Checked")]).toEqual([1, false]);
    context
      .expect(stdout)
      .toContain(
        `1 failed: web-1 (its checks pass, but ${url} worked before, and now fails: HTTP 502. The old instances are gone`,
      );
    context.expect(stdout).toMatch(wayBack);
    context.expect((await deploy("1")).code).toBe(0);
  });

  test("a deploy in place waits for a proxy that takes the new version only after its first requests", async (context) => {
    const { client, proxy } = await startSite(context, 1, false);
    proxy.only = "1";
    const onNotice = (notice: object) => {
      if (JSON.stringify(notice).includes("now fails: HTTP 502")) proxy.only = "2";
    };
    const report = await client.deploy("shop", "2", { drainMs: 0, onNotice });
    context.expect(report).toMatchObject({ ok: true, urls: [{ state: "works" }] });
  });

  test("the deploy stops at the member that breaks the URL, also when it is repeated after a restart", async (context) => {
    const { expect } = context;
    const { client, deploy, order, restart } = await startSite(context, 2, false);
    expect((await deploy("bad", shortWait)).code).toBe(1);
    const [broken] = order().split(" ");
    await restart(Number(broken!.slice(-1)) - 1);
    await expect.poll(() => client.services("shop")).toMatchObject([{ health: "up" }, { health: "up" }]);
    expect([(await deploy("bad", shortWait)).code, order()]).toEqual([1, `${broken} bad, ${broken} bad`]);
    expect([(await deploy("2")).code, order().split(" 2").length - 1]).toEqual([0, 2]);
  });

  test("a URL that failed before holds up no member, and fails the deploy only at its end", async (context) => {
    const { expect } = context;
    const { deploy, order, proxy, url } = await startSite(context, 2, false);
    proxy.status = 503;
    const { code, stdout } = await deploy("2");
    expect([code, order()]).toEqual([1, "web-1 2, web-2 2"]);
    expect(stdout).toContain("2 installed: web-1, web-2\n");
    expect(stdout).toContain(`the members have the version, but no member sees ${url} work: HTTP 503 on web-1, web-2`);
    expect(stdout).toMatch(wayBack);
  });

  test("with -wait-healthy=false, a deploy requests nothing", async (context) => {
    const { deploy, serving } = await startSite(context, 1, true);
    const { code, stderr } = await deploy("bad", "-wait-healthy=false");
    context.expect([code, stderr.includes("http"), await serving()]).toEqual([0, false, ["bad"]]);
  });

  test("only the URL of the new instances counts, and a redirect gets a warning", async (context) => {
    const { deploy, proxy, sandbox, write } = await startSite(context, 1, true);
    const moved = `http://127.0.0.1:${await listen(
      sandbox,
      createServer((_, response) => response.writeHead(301).end()),
    )}/`;
    write("url", moved);
    proxy.only = "1";
    const { code, stderr } = await deploy("2");
    context.expect([code, stderr.includes("Checked")]).toEqual([0, false]);
    context.expect(stderr).toContain(`${moved} passes only by a redirect, HTTP 301, so a broken version passes too`);
  });
});

test("a certificate must be trusted and for its name, and one that expires soon is reported", async (context) => {
  const { expect } = context;
  const sandbox = new Sandbox();
  context.onTestFinished(() => sandbox.close());
  const folder = await sandbox.folder();
  const dayMs = 86_400_000;
  const openssl = (line: string) => execFileSync("openssl", line.split(" "), { cwd: folder, stdio: "ignore" });
  const serve = async (name: string, more: string) => {
    openssl(`req -x509 -newkey ed25519 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.pem ${more}`);
    const [key, cert] = ["key", "pem"].map((ending) => readFileSync(`${folder}/${name}.${ending}`));
    const port = await listen(
      sandbox,
      createSecureServer({ key, cert }, (_, response) => response.end()),
    );
    const url = `https://127.0.0.1:${port}/${name}`;
    return `-service=${JSON.stringify({ name: "shop", id: name, port, url, check: { tcp: String(port) } })}`;
  };
  const [ours, issued] = ["-addext subjectAltName=IP:127.0.0.1", "-days 90 -CA ca.pem -CAkey ca.key"];
  await serve("ca", "-days 100");
  const services = [await serve("shop", `${issued} ${ours}`), await serve("named", issued), await serve("own", ours)];
  await serve("middle", issued);
  services.push(await serve("bare", `-CA middle.pem -CAkey middle.key ${ours}`));
  const env = { NODE_EXTRA_CA_CERTS: `${folder}/ca.pem`, NODE_TLS_REJECT_UNAUTHORIZED: "0" };
  const args = [...services, "-event-handler=run:deploy=true"];
  const agent = await sandbox.startAgent({ kind: "ours", name: "web-1", args, env });
  const client = await connectSerf({ address: agent.rpcAddress });
  sandbox.onClose(async () => client.close());
  await expect
    .poll(async () => (await client.services()).map(({ health }) => health))
    .toEqual(["up", "up", "up", "up"]);
  const { urls = [] } = await client.deploy("shop", "1", { drainMs: 0 });
  const answerOf = (name: string) => urls.find(({ url }) => url.endsWith(name))?.answers["web-1"];
  expect(["shop", "named", "own", "bare"].map(answerOf)).toEqual([
    "HTTP 200",
    "the certificate is for another name",
    "the certificate is not trusted (see NODE_EXTRA_CA_CERTS)",
    "an intermediate certificate is missing, or the CA is unknown",
  ]);
  const instances = (await client.services("shop")).filter(({ id }) => id === "shop");
  const isExpiringAfter = (days: number) => sitesOf(instances, Date.now() + days * dayMs)[0]!.certificate!.isExpiring;
  expect([isExpiringAfter(75), isExpiringAfter(77)]).toEqual([false, true]);
});
