/** Plugins from packages, across an upgrade from a release and its rollback. */

import { describe, expect, test } from "vitest";
import { packPlugin } from "../../examples/caddy/build.ts";
import { packPool } from "../support/agents/plugin-package.ts";
import { ask, askHeld, Load, WebServer } from "../support/network/web.ts";
import { startCaddy } from "../support/peers/caddy.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { useSandbox } from "../support/sandbox.ts";
import { RunningProcess } from "../support/system/processes.ts";
import { isAtLeast, root as today } from "./builds.ts";
import { Machine } from "./machine.ts";

const { RELEASE_VERSION: version = "", RELEASE_FOLDER: release = "" } = process.env;

describe.skipIf(!isAtLeast(version, "0.8.0"))(`plugins beside release ${version}`, () => {
  const sandbox = useSandbox();

  test("a package that the release has installed runs, is upgraded, and runs after a rollback", async () => {
    const machine = await Machine.create("a", sandbox);
    const flags = [`-plugin-dir=${machine.pathOf("plugins")}`];
    const changeTo = async (build: string, status: string) => {
      await machine.stop("SIGINT");
      await machine.start(build, flags);
      await expect.poll(() => machine.ask("plugin", "list")).toContain(status);
    };
    await machine.start(release, flags);
    await machine.run("plugin", "install", await packPool(sandbox, "1.0.0"), "word=a");
    await changeTo(today, "1.0.0 a since 1.0.0");
    await machine.run(
      "plugin",
      "upgrade",
      "pool",
      await packPool(sandbox, "2.0.0", "", {
        peerDependencies: { "serf-ts": "*" },
        peerDependenciesMeta: { "serf-ts": { optional: true } },
      }),
    );
    await changeTo(release, "2.0.0 a since 1.0.0");
    await machine.run("plugin", "remove", "pool");
  });

  test.skipIf(!requirePeer("haproxy"))(
    "a running HAProxy fails no request in an upgrade and its rollback",
    async () => {
      const [machine, front] = [await Machine.create("lb", sandbox), await sandbox.port()];
      const [base, config, socket, master] = ["base.cfg", "pools.cfg", "admin", "master"].map((one) =>
        machine.pathOf(one),
      );
      const timeouts = ["connect", "client", "server"].map((name) => `timeout ${name} 20s\n`).join("");
      machine.write(
        "base.cfg",
        `global\nstats socket ${socket} level admin expose-fd listeners\ndefaults\n${timeouts}`,
      );
      machine.write("pools.cfg", "");
      const program = requirePeer("haproxy")!;
      const haproxy = new RunningProcess(program, ["-W", "-S", master!, "-f", base!, "-f", config!], {
        title: "haproxy",
      });
      sandbox.onClose(async () => {
        haproxy.signal("SIGTERM");
        await haproxy.exited;
      });
      const flags = [`-data-dir=${machine.pathOf("data")}`];
      await machine.start(release, flags);
      const files = [`base_config=${base}`, `config=${config}`, `socket=${socket}`, `master_socket=${master}`];
      const pool = ["service=shop", "balance=source", `bind=127.0.0.1:${front}`];
      await machine.run("plugin", "install", "haproxy", "run=service", `program=${program}`, ...files, ...pool);
      const addServer = async (id: string) => {
        const shop = await WebServer.start(id);
        sandbox.onClose(() => shop.close());
        await machine.run("register", `-id=${id}`, `shop:${shop.port}/`);
        await expect.poll(() => machine.ask("plugin", "haproxy", "servers")).toContain(`lb:${id}`);
        await expect.poll(() => machine.linesOf("pools.cfg").join()).toContain(`lb:${id}`);
      };
      await addServer("first");
      const load = new Load(front, 2);
      sandbox.onClose(() => load.stop());
      for (const [id, build] of Object.entries({ today, release })) {
        await machine.stop("SIGTERM");
        await machine.start(build, flags);
        await addServer(id);
      }
      await load.stop();
      expect([load.failures, load.count > 100]).toEqual([[], true]);
    },
  );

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
