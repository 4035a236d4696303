/** Processes with their own hosts file, and a name server that never answers for some names. */

import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { decode, encode, RECURSION_AVAILABLE } from "dns-packet";
import { beforeAll, describe, expect, test } from "vitest";
import { askAgent, fastest } from "../../support/agents/ask-agent.ts";
import { loopback } from "../../support/network/loopback.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { whyNoMounts, withMounts } from "../../support/system/mounts.ts";

const [serverFailure, noSuchName] = [2, 3];
const silentNames = (kind: string) => [1, 2, 3, 4].map((number) => `silent-${kind}-${number}`);

describe.skipIf(whyNoMounts() !== undefined)("while DNS is silent about some names", () => {
  const sandbox = useSandbox();
  const asked = new Set<string>();
  const requested = new Set<string>();
  let exec: readonly string[];
  let port: number;

  async function startNameServer(): Promise<string> {
    // The C library knows only port 53.
    const address = `127.53.${randomInt(256)}.${randomInt(1, 255)}`;
    const server = createSocket("udp4").on("message", (query, from) => {
      const { id, questions = [] } = decode(query);
      const { name, type } = questions[0]!;
      asked.add(name.split(".")[0]!);
      if (name.startsWith("silent")) return;
      const code = name === "shop.inner.test" ? 0 : name.startsWith("broken") ? serverFailure : noSuchName;
      const answers = code === 0 && type === "A" ? [{ type, name, data: loopback }] : [];
      const flags = RECURSION_AVAILABLE | code;
      server.send(encode({ type: "response", id, flags, questions, answers }), from.port, from.address);
    });
    await once(server.bind(53, address), "listening");
    sandbox.onClose(async () => void server.close());
    return address;
  }

  beforeAll(async () => {
    const folder = await sandbox.folder();
    const files = {
      "resolv.conf": `nameserver ${await startNameServer()}\nsearch inner.test\noptions timeout:30\n`,
      hosts: `${loopback} localhost silent-but-listed.test\n127.0.0.3 two.test\n127.0.0.2 two.test\n`,
      "nsswitch.conf": "hosts: files dns\n",
    };
    for (const [name, text] of Object.entries(files)) await writeFile(`${folder}/${name}`, text);
    const mounts = Object.keys(files).map((name) => `mount --bind ${folder}/${name} /etc/${name}`);
    // The lookups that still wait end with this namespace of processes.
    exec = ["unshare", "--pid", "--kill-child", "--mount-proc", ...withMounts(mounts.join(" && "))];
    port = await sandbox.port();
    const site = createServer(({ url }, response) => response.end(() => requested.add(url!)));
    await once(site.listen(port, loopback), "listening");
    sandbox.onClose(async () => site.close().closeAllConnections());
  });

  test("the URLs, checks, webhooks and seeds of an agent do not delay each other", async () => {
    const seed = await sandbox.startAgent({ kind: fastest, name: "seed" });
    const plugins = await sandbox.folder();
    const urls = [...silentNames("hook"), "shop"].map((name) => ({ name, url: `http://${name}:${port}/hook` }));
    await writeFile(`${plugins}/webhook.json`, JSON.stringify({ plugin: "webhook", enabled: true, options: { urls } }));
    const services = [
      ...silentNames("url").map((name) => ({ name, port, url: `http://${name}/` })),
      ...silentNames("http").map((name) => ({ name, port, check: { http: `http://${name}/` } })),
      ...silentNames("tcp").map((name) => ({ name, port, check: { tcp: `${name}:80` } })),
      ...silentNames("tls").map((name) => ({ name, port, check: { tls: `${name}:443` } })),
    ];
    const agent = await sandbox.startAgent({
      kind: "ours",
      name: "web",
      args: [`-plugin-dir=${plugins}`, ...services.map((one) => `-service=${JSON.stringify(one)}`)],
      // This leaves one thread for lookups, so that only `getent` can find the other names.
      env: { UV_THREADPOOL_SIZE: "2" },
      host: { exec, address: loopback },
      place: { bindPort: await sandbox.port(), rpcPort: await sandbox.port() },
    });
    await expect.poll(async () => (await askAgent(agent, "plugin", "list")).stdout).toContain("running");
    void askAgent(agent, "plugin", "webhook", "test");
    for (const name of silentNames("seed")) void askAgent(agent, "join", name);
    const silent = ["url", "http", "tcp", "tls", "hook", "seed"].flatMap(silentNames);
    await expect.poll(() => silent.filter((name) => !asked.has(name))).toEqual([]);

    const check = { http: `http://localhost:${port}/check` };
    await askAgent(agent, "register", JSON.stringify({ name: "shop", port, url: `http://shop:${port}/url`, check }));
    expect((await askAgent(agent, "join", `shop:${seed.place.bindPort}`)).code).toBe(0);
    await expect.poll(() => [...requested].sort()).toEqual(["/check", "/hook", "/url"]);
  });

  test("a program's own lookups work, other names get Node's results, and a guarded URL is still refused", async () => {
    const names = ["shop", "Shop.inner.test.", "silent-but-listed.test", "two.test", "none.test", "broken.test"];
    const program = `
      import { lookup } from "node:dns/promises";
      import { probeUrl } from "./src/checks/url-probe.ts";
      import { lookUpName } from "./src/host/network/lookup.ts";
      const visit = (host) => probeUrl("http://" + host, { isGuarded: true, timeoutMs: 20_000 });
      const findAll = (find) => Promise.all(${JSON.stringify(names)}.map((name) => find(name).catch(({ code }) => code)));
      ${JSON.stringify(silentNames("program"))}.forEach(visit);
      const found = await findAll(lookUpName);
      const ofNode = await findAll((name) => lookup(name, { all: true }));
      console.log(JSON.stringify({ found, ofNode, guarded: await visit("shop.inner.test:${port}") }));`;
    const args = [...exec.slice(1), process.execPath, "--import=tsx", "--input-type=module", "-e", program];
    const child = spawn(exec[0]!, args, { stdio: ["ignore", "pipe", "inherit"] });
    sandbox.onClose(async () => child.kill("SIGKILL"));
    const [output] = await once(child.stdout, "data", { signal: AbortSignal.timeout(25_000) });
    const { found, guarded, ofNode } = JSON.parse(String(output));
    expect(found).toEqual(ofNode);
    expect([found[0], ...found.slice(-2)]).toEqual([[{ address: loopback, family: 4 }], "ENOTFOUND", "EAI_AGAIN"]);
    expect(guarded.answer).toContain("may not lead to a loopback");
  });
});
