/** Plugins from packages, across an upgrade from a release. */

import { describe, expect, test } from "vitest";
import { packPlugin } from "../../examples/caddy/build.ts";
import { packPool } from "../support/agents/plugin-package.ts";
import { ask, askHeld, WebServer } from "../support/network/web.ts";
import { startCaddy } from "../support/peers/caddy.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { useSandbox } from "../support/sandbox.ts";
import { root as today } from "./builds.ts";
import { Machine } from "./machine.ts";

const { RELEASE_VERSION: version = "", RELEASE_FOLDER: release = "" } = process.env;

describe(`plugins beside release ${version}`, () => {
  const sandbox = useSandbox();

  test("a package that the release has installed runs, and can be upgraded", async () => {
    const machine = await Machine.create("a", sandbox);
    const flags = [`-plugin-dir=${machine.pathOf("plugins")}`];
    const restart = async (status: string) => {
      await machine.stop("SIGINT");
      await machine.start(today, flags);
      await expect.poll(() => machine.ask("plugin", "list")).toContain(status);
    };
    await machine.start(release, flags);
    await machine.run("plugin", "install", await packPool(sandbox, "1.0.0"), "word=a");
    await restart("1.0.0 a since 1.0.0");
    await machine.run(
      "plugin",
      "upgrade",
      "pool",
      await packPool(sandbox, "2.0.0", "", {
        peerDependencies: { "serf-ts": "*" },
        peerDependenciesMeta: { "serf-ts": { optional: true } },
      }),
    );
    await restart("2.0.0 a since 1.0.0");
    await machine.run("plugin", "remove", "pool");
  });

  test.skipIf(requirePeer("caddy") === undefined)("the release's deploy waits for the requests in Caddy", async () => {
    const [web, lb] = [await Machine.create("web", sandbox), await Machine.create("lb", sandbox)];
    const [caddy, shop] = [await startCaddy(sandbox), await WebServer.start("shop")];
    sandbox.onClose(() => shop.close());
    await web.start(release, [`-service=shop:${shop.port}/`, "-event-handler=run:deploy=true"]);
    await lb.start(today, [`-plugin-dir=${lb.pathOf("plugins")}`, `-join=${web.address}`]);
    await lb.run("plugin", "install", await packPlugin(await sandbox.folder()), ...caddy.options);
    await expect.poll(() => ask(caddy.front)).toBe("shop");
    const slow = askHeld(caddy.front);
    await expect.poll(() => shop.heldCount).toBe(1);
    const deploy = web.launch("deploy", "-node=web", "-drain-timeout=60s", "-drain=1s", "shop", "2");
    await expect.poll(() => deploy.output).toContain("caddy on lb has requests under way");
    shop.release();
    expect([await slow, await deploy.exited]).toEqual(["shop", 0]);
  });
});
