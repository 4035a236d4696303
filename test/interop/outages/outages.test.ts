import { expect, onTestFinished, test } from "vitest";
import { commandHere } from "../../support/agents/command-here.ts";
import { installHaproxyService } from "../../support/agents/haproxy-service.ts";
import { watchSignals } from "../../support/agents/outage-signals.ts";
import { WebServer } from "../../support/network/web.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { Sandbox } from "../../support/sandbox.ts";

const soon = { timeout: 20_000, interval: 250 };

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

/** An agent with the shop and a dashboard, and an HAProxy for the shop that runs as a service. */
async function startBalancer(sandbox: Sandbox, haproxy: string) {
  const web = await WebServer.start("web");
  sandbox.onClose(() => web.close());
  const agent = await sandbox.startAgent({ kind: "ours", name: "lb", args: [`-service=shop:${web.port}`] });
  const signals = await watchSignals(sandbox, agent.rpcAddress);
  const pool = ["service=shop", `bind=127.0.0.1:${await sandbox.port()}`];
  const balancer = await installHaproxyService(sandbox, haproxy, agent.rpcAddress, pool);
  await expect.poll(signals.metrics, soon).toBe("instances 1, pool 1");
  return { ...signals, agent, service: balancer.service, worker: await balancer.worker() };
}

const haproxy = requirePeer("haproxy");

test.skipIf(haproxy === undefined)(
  "a frozen HAProxy is an outage, and a disabled plugin is not",
  async () => {
    const sandbox = new Sandbox();
    onTestFinished(() => sandbox.close());
    const { doctor, headline, metrics, serf, series, worker } = await startBalancer(sandbox, haproxy!);
    const unresponsive = () => series("serf_balancer_unresponsive");
    process.kill(worker, "SIGSTOP");
    try {
      await expect.poll(unresponsive, soon).toEqual(['{member="lb",balancer="haproxy"} 1']);
      expect([await headline(), await doctor()]).toEqual([
        "failed: The pool of lb is down",
        "problem balancer-unresponsive",
      ]);
    } finally {
      process.kill(worker, "SIGCONT");
    }
    await expect.poll(headline, soon).toBe("alive");

    await serf("plugin", "disable", "haproxy");
    await expect.poll(metrics, soon).toBe("instances 1, unknown 1");
    expect([await unresponsive(), await doctor()]).toEqual([[], "unexamined pools-unexamined"]);
  },
  180_000,
);

test.skipIf(haproxy === undefined)(
  "a cold standby is no outage while another balancer has its service",
  async () => {
    const sandbox = new Sandbox();
    onTestFinished(() => sandbox.close());
    const { agent, doctor, headline, metrics, serf, series, service } = await startBalancer(sandbox, haproxy!);
    const active = await sandbox.startAgent({ kind: "ours", name: "active", join: [agent] });
    const onActive = (...words: string[]) => commandHere(["plugin", ...words], { SERF_RPC_ADDR: active.rpcAddress });
    const bind = `bind=127.0.0.1:${await sandbox.port()}`;
    expect(await onActive("install", "haproxy", "service=shop", bind)).toMatchObject({ code: 0 });
    await expect.poll(metrics, soon).toBe("instances 1, pool 1, pool 1");

    process.kill(service.pid, "SIGTERM");
    await expect.poll(async () => (await serf("plugin", "list")).stdout, soon).toContain("waiting");
    await expect
      .poll(() => series("serf_balancer_standby"), soon)
      .toEqual(['{member="lb",balancer="haproxy",local="true"} 1']);
    expect([await metrics(), await headline(), await doctor()]).toEqual([
      "instances 1, pool 1",
      "alive",
      "note balancer-standby",
    ]);
    expect(await serf("doctor")).toMatchObject({ code: 0 });

    await onActive("remove", "haproxy");
    await expect.poll(metrics, soon).toBe("instances 1, pool 0");
    expect(await doctor()).toBe("problem pool-empty");
    expect((await serf("doctor")).stdout).toContain("lb: haproxy (waiting)");
  },
  180_000,
);
