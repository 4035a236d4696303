/** The recipe "Prometheus by HTTP" of the monitoring guide, with the real Prometheus. */

import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { askJson, serveDashboardOf } from "../../support/fakes/dashboard.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { RunningProcess } from "../../support/system/processes.ts";

const sandbox = useSandbox();
const promtool = requirePeer("promtool");
const soon = { timeout: 40_000, interval: 250 };

/** Only the dashboard's address differs from the page. */
async function startPrometheus(dashboard: string, token: string) {
  const guide = readFileSync(new URL("../../../src/plugins/built-in/monitoring/guide.md", import.meta.url), "utf8");
  const [, recipe = ""] = /## Prometheus by HTTP.*?```yaml\n(.*?)```/s.exec(guide) ?? [];
  const folder = await sandbox.folder();
  const config = join(folder, "prometheus.yml");
  writeFileSync(config, `global: {scrape_interval: 1s}\n${recipe.replace("http://127.0.0.1:7380", dashboard)}`);
  writeFileSync(join(folder, "serf-token"), `${token}\n`);
  const address = `127.0.0.1:${await sandbox.port()}`;
  const args = [`--config.file=${config}`, `--storage.tsdb.path=${folder}/data`, `--web.listen-address=${address}`];
  const prometheus = new RunningProcess(join(dirname(promtool!), "prometheus"), args, { title: "prometheus" });
  onTestFinished(() => prometheus.kill());
  return {
    /** "web-1 alive up": the member, its status, and the result of the last scrape. */
    async targets(): Promise<string[]> {
      type Target = { labels: { node: string }; discoveredLabels: { __meta_serf_status: string }; health: string };
      const found: Target[] = (await askJson(`http://${address}/api/v1/targets`)).data.activeTargets;
      return found.map((one) => `${one.labels.node} ${one.discoveredLabels.__meta_serf_status} ${one.health}`);
    },
    async failedRefreshes(): Promise<number> {
      const text = await (await fetch(`http://${address}/metrics`)).text();
      return Number(/^prometheus_sd_http_failures_total (\d+)/m.exec(text)?.[1]);
    },
  };
}

test.skipIf(promtool === undefined)(
  "Prometheus scrapes a service through a failure, a lost agent and an empty pool",
  async () => {
    const port = await sandbox.port();
    const exporter = createServer((_, response) => response.setHeader("Content-Type", "text/plain").end("load 1\n"));
    exporter.listen(port, "127.0.0.1");
    onTestFinished(() => void exporter.close());
    const ops = await sandbox.startAgent({ kind: "ours", name: "ops", args: ["-service=other:1"] });
    const web = await sandbox.startAgent({
      kind: "ours",
      name: "web-1",
      join: [ops],
      args: [`-service=metrics:${port}`],
    });
    const { close, url } = await serveDashboardOf(
      { address: ops.rpcAddress, authKey: "" },
      { listen: "127.0.0.1:0", token: "s3cret" },
    );
    onTestFinished(close);
    const { failedRefreshes, targets } = await startPrometheus(url, "s3cret");
    await expect.poll(targets, soon).toEqual(["web-1 alive up"]);

    await web.process.kill();
    exporter.close().closeAllConnections();
    await expect.poll(targets, soon).toEqual(["web-1 failed down"]);

    const before = await failedRefreshes();
    await ops.process.kill();
    await expect.poll(failedRefreshes, soon).toBeGreaterThan(before);
    expect(await targets()).toEqual(["web-1 failed down"]);

    await sandbox.startAgent({ kind: "ours", name: "ops", place: ops.place });
    const headers = { Authorization: "Bearer s3cret" };
    await expect.poll(() => askJson(`${url}/v1/http_sd?service=metrics`, { headers }), soon).toHaveLength(1);
    await fetch(`${url}/v1/force-leave/web-1`, { method: "POST", headers });
    await expect.poll(targets, soon).toEqual([]);
  },
);
