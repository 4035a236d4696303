/** The plugin of examples/caddy, as a load balancer of another author. The example's own check adds load. */

import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { beforeAll, describe, expect, test } from "vitest";
import { packPlugin } from "../../../examples/caddy/build.ts";
import { connectSerf } from "../../../src/client/index.ts";
import type { Agent } from "../../support/agents/agent.ts";
import { askAgent, pluginsOf } from "../../support/agents/ask-agent.ts";
import { ask, askHeld, WebServer } from "../../support/network/web.ts";
import { startCaddy } from "../../support/peers/caddy.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

describe.skipIf(requirePeer("caddy") === undefined)("a plugin that declares a balancer", () => {
  const sandbox = useSandbox();
  let web: Agent;
  let lb: Agent;
  let shop: WebServer;
  let folder: string;
  let caddy: Awaited<ReturnType<typeof startCaddy>>;

  const startLb = async () => {
    const args = [`-data-dir=${folder}`];
    lb = await sandbox.startAgent({ kind: "ours", name: "lb", args, join: [web], ...(lb && { place: lb.place }) });
  };
  const detailed = async () => JSON.parse((await askAgent(web, "services", "-detailed", "-format=json")).stdout);
  const status = async () => (await detailed()).statuses[0];
  const consumers = async () => (await askAgent(web, "services", "-detailed")).stdout;

  /** A deploy waits for a consumer that is "silent". */
  const askLb = async () => {
    const question = { endpoints: [], services: ["shop"], draining: [] };
    const client = await connectSerf({ address: web.rpcAddress });
    const [answer] = await client.routes(question, ["lb"]).finally(() => client.close());
    return answer && "readers" in answer && answer.readers;
  };

  // The plugin is compiled against the built library, and the global setup builds only the command.
  beforeAll(() => promisify(execFile)(process.execPath, ["scripts/prepare.mjs"]));

  test("its pool is listed, and its member gets the tag of a balancer", async () => {
    [folder, caddy, shop] = [await sandbox.folder(), await startCaddy(sandbox), await WebServer.start("shop")];
    sandbox.onClose(() => shop.close());
    const args = [`-service=shop:${shop.port}/`, "-event-handler=run:deploy=true"];
    web = await sandbox.startAgent({ kind: "ours", name: "web", args });
    await startLb();
    const tarball = await packPlugin(await sandbox.folder());
    const installed = await askAgent(lb, "plugin", "install", tarball, ...caddy.options);
    expect(installed.code, installed.stdout + installed.stderr).toBe(0);
    await expect.poll(() => ask(caddy.front)).toBe("shop");
    await expect.poll(consumers).toMatch(/caddy/);
    const members = async () => (await askAgent(web, "members", "-detailed", "-format=json")).stdout;
    await expect.poll(members).toContain(`127.0.0.1:${caddy.front}/shop`);
    expect(await status()).toMatchObject({ status: "up" });
  });

  test("a drain waits for its requests", async () => {
    const slow = askHeld(caddy.front);
    await expect.poll(() => shop.heldCount).toBe(1);
    const deploy = sandbox.startCommand("ours", [
      "deploy",
      `-rpc-addr=${web.rpcAddress}`,
      "-node=web",
      "-drain-timeout=60s",
      "-drain=1s",
      "shop",
      "2",
    ]);
    await expect.poll(() => deploy.output).toMatch(/caddy on lb has requests under way/);
    shop.release();
    expect([await slow, await deploy.exited]).toEqual(["shop", 0]);
  });

  test("the service is down while the balancer is dead or frozen, and a restarted balancer gets its servers", async () => {
    caddy.process.signal("SIGSTOP");
    await expect.poll(status).toMatchObject({ status: "down", code: "pool-fails" });
    await caddy.process.kill();
    await expect.poll(status).toMatchObject({ status: "down", cause: expect.stringContaining("does not run") });
    await caddy.start();
    await expect.poll(status).toMatchObject({ status: "up" });
  });

  test("after a restart, the agent knows the balancer of a plugin that is broken or disabled", async () => {
    const restart = async (state: string) => {
      await lb.process.kill();
      await startLb();
      await expect.poll(() => pluginsOf(lb)).toMatchObject([{ state }]);
    };
    writeFileSync(`${folder}/plugins/packages/node_modules/serf-ts-plugin-caddy/dist/index.js`, "broken");
    await restart("failed");
    const known = { name: "caddy", isBalancer: true, state: "silent" };
    await expect.poll(askLb).toMatchObject([{ ...known, problem: expect.stringContaining("the plugin has failed") }]);
    await askAgent(lb, "plugin", "disable", "caddy");
    await restart("disabled");
    await expect.poll(askLb).toMatchObject([{ ...known, problem: expect.stringContaining("the plugin is disabled") }]);
    expect((await askAgent(lb, "plugin", "remove", "caddy")).stdout).toContain("deploys do not wait for it");
  });
});
