/** A machine with its own HAProxy misses a deploy, and updates itself. */

import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { commandHere } from "../../support/agents/command-here.ts";
import { ask, WebServer } from "../../support/network/web.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const script = `read -r version; echo "$SERF_SELF_NAME $version $SERF_RUN_CATCH_UP" >>log
while [ -e "slow-$SERF_SELF_NAME" ]; do sleep 0.05; done; [ ! -e "broken-$SERF_SELF_NAME" ]`;

async function startShop() {
  const folder = await sandbox.folder();
  const handler = JSON.stringify({ events: "run:deploy", script: `cd ${folder}; ${script}`, catch_up: true });
  const machines = new Map();
  const boot = async (name: string) => {
    const web = machines.get(name)?.web ?? (await WebServer.start(name));
    sandbox.onClose(() => web.close());
    const place = machines.get(name)?.place ?? { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
    const service = JSON.stringify({ name: "shop", port: web.port, tags: { version: "1" }, check: { http: "/" } });
    const seed = machines.get("a")?.place.bindPort ?? place.bindPort;
    const args = [`-data-dir=${folder}/${name}`, `-event-handler=${handler}`, `-service=${service}`];
    const agent = await sandbox.startAgent({
      kind: "ours",
      name,
      place,
      args: [...args, `-retry-join=127.0.0.1:${seed}`],
    });
    machines.set(name, { agent, place, web });
  };
  const on = (name: string, ...words: string[]) =>
    commandHere(words, { SERF_RPC_ADDR: machines.get(name).agent.rpcAddress });
  const shown = async () =>
    JSON.parse((await on("a", "services", "-format=json")).stdout)
      .services.map(({ health, node, tags }) => `${node} ${health} ${tags.version}`)
      .join(", ");
  const deploy = async (version: string) =>
    expect(await on("a", "deploy", "-drain=0", "-min-available=0", "shop", version)).toMatchObject({ code: 0 });
  const stop = async (name: string) => {
    await on(name, "leave");
    await machines.get(name).agent.process.exited;
  };
  for (const name of ["a", "b"]) await boot(name);
  await expect.poll(shown).toBe("a up 1, b up 1");
  await deploy("2");
  const path = (name: string) => `${folder}/${name}`;
  const scriptsOf = (name: string) =>
    readFileSync(path("log"), "utf8")
      .split("\n")
      .filter((line) => line.startsWith(name));
  return { boot, deploy, on, path, scriptsOf, shown, stop };
}

test.skipIf(requirePeer("haproxy") === undefined)(
  "the machine's own balancer drops its old code, and uses it again after the catch-up",
  async () => {
    const { boot, deploy, on, path, scriptsOf, shown, stop } = await startShop();
    const front = await sandbox.port();
    expect(await on("b", "plugin", "install", "haproxy", `bind=127.0.0.1:${front}`, "service=shop")).toMatchObject({
      code: 0,
    });
    sandbox.onClose(() => on("b", "plugin", "remove", "haproxy"));
    const answering = async () => {
      const answers = await Promise.all(Array.from({ length: 8 }, () => ask(front).catch(() => "none")));
      return [...new Set(answers)].sort().join();
    };
    await expect.poll(answering).toBe("a,b");
    await stop("b");
    await deploy("3");
    writeFileSync(path("broken-b"), "");
    await boot("b");
    await expect.poll(() => scriptsOf("b"), { timeout: 30_000 }).toEqual(["b 2 ", "b 3 1"]);
    await expect.poll(shown, { timeout: 30_000 }).toBe("a up 3, b behind ?");
    await expect.poll(answering).toBe("a");

    rmSync(path("broken-b"));
    await stop("b");
    await deploy("4");
    await boot("b");
    await expect.poll(shown, { timeout: 30_000 }).toBe("a up 4, b up 4");
    await expect.poll(answering).toBe("a,b");
    expect(scriptsOf("b")).toEqual(["b 2 ", "b 3 1", "b 4 1"]);
  },
  120_000,
);

test("a new machine waits for the deploy that is under way, and installs only its version", async () => {
  const { boot, on, path, scriptsOf, shown } = await startShop();
  writeFileSync(path("slow-a"), "");
  const deployed = on("a", "deploy", "-drain=0", "shop", "3");
  await expect.poll(() => existsSync(path("log")) && scriptsOf("a")).toContain("a 3 ");
  await boot("c");
  await expect.poll(shown).toContain("c behind 1");
  rmSync(path("slow-a"));
  await deployed;
  await expect.poll(shown, { timeout: 60_000 }).toBe("a up 3, b up 3, c up 3");
  expect(scriptsOf("c")).toEqual(["c 3 1"]);
}, 120_000);

test("a slow catch-up holds up neither a deploy nor a rollback, and the member follows the last of them", async () => {
  const { boot, deploy, on, path, scriptsOf, shown } = await startShop();
  writeFileSync(path("slow-c"), "");
  await boot("c");
  await expect.poll(() => scriptsOf("c"), { timeout: 30_000 }).toEqual(["c 2 1"]);
  await expect.poll(shown).toContain("c maintenance ?");
  for (const version of ["3", "4"]) await deploy(version);
  expect(await on("a", "rollback", "-drain=0", "shop")).toMatchObject({ code: 0 });
  rmSync(path("slow-c"));
  await expect.poll(shown, { timeout: 60_000 }).toBe("a up 3, b up 3, c up 3");
}, 120_000);
