import { expect, onTestFinished, test } from "vitest";
import { watchSignals } from "../support/agents/outage-signals.ts";
import { WebServer } from "../support/network/web.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { Sandbox } from "../support/sandbox.ts";

const soon = { timeout: 60_000, interval: 250 };

for (const plugin of ["haproxy", "nginx"] as const) {
  const title = `an outage behind ${plugin} shows although the instance is up, and certbot's closed port is no outage`;
  test.skipIf(requirePeer(plugin) === undefined)(title, { timeout: 180_000 }, async () => {
    const sandbox = new Sandbox();
    onTestFinished(() => sandbox.close());
    const web = await WebServer.start("web");
    sandbox.onClose(() => web.close());
    const service = JSON.stringify({ name: "shop", port: web.port, check: { command: "true" } });
    const agent = await sandbox.startAgent({ kind: "ours", name: "lb", args: [`-service=${service}`, "-tag=role=lb"] });
    const { doctor, headline, metrics, serf } = await watchSignals(sandbox, agent.rpcAddress);
    const front = `127.0.0.1:${await sandbox.port()}`;
    const site = { bind: [front], host: ["127.0.0.1"] };
    const acme = { name: "acme", tag: "role=lb", port: await sandbox.port(), path: "/.well-known/acme-challenge" };
    const pools = [
      { ...site, ...acme, ...(plugin === "haproxy" && { check: false }) },
      { ...site, name: "shop", service: "shop" },
    ];
    expect(await serf("wait", "-service=shop")).toMatchObject({ code: 0 });
    expect(await serf("plugin", "install", plugin, `pools=${JSON.stringify(pools)}`)).toMatchObject({ code: 0 });
    sandbox.onClose(() => serf("plugin", "remove", plugin));
    const isServed = async () => (await fetch(`http://${front}`, { method: "HEAD" })).ok;
    await expect.poll(metrics, soon).toBe("instances 1, pool 1, pool 1");
    expect([await isServed(), await headline(), await doctor()]).toEqual([true, "alive", ""]);

    await serf("maint", "-enable");
    await expect.poll(metrics, soon).toBe("instances 0, pool 0, pool 0");
    expect(await doctor()).toBe("note out-of-service");
    await serf("maint", "-disable");
    await expect.poll(headline, soon).toBe("alive");

    await web.close();
    await expect.poll(metrics, soon).toBe("instances 1, pool 1, pool 0");
    expect([await isServed(), await headline()]).toEqual([false, "failed: The pool shop is down"]);
    expect(await doctor()).toBe("problem pool-empty, problem instance-unreachable");
  });
}
