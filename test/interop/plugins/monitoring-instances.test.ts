import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

test("the plugin monitoring writes each instance that its tags select, with its own address and name", async () => {
  const folder = await sandbox.folder();
  const [targets, hosts] = [join(folder, "serf.json"), join(folder, "serf.cfg")];
  const reader = await sandbox.startAgent({ kind: "ours", name: "reader", args: [`-data-dir=${folder}/data`] });
  const owner = await sandbox.startAgent({
    kind: "ours",
    name: "owner",
    join: [reader],
    args: ["-tag=role=web", "-service=shop:8000"],
  });
  const services = [
    { description: "All", check_command: "check_tcp", service: "shop" },
    { description: "Canary", check_command: "check_tcp", service: "shop", tag: "role=canary" },
  ];
  const files = [`prometheus_file=${targets}`, `nagios_file=${hosts}`, `nagios_services=${JSON.stringify(services)}`];
  await askAgent(
    reader,
    "plugin",
    "install",
    "monitoring",
    "service=shop",
    "tag=role!=test",
    "start_wait=0s",
    ...files,
  );
  await askAgent(owner, "register", "-id=test", "-tag=role=test", "shop:8002");
  await askAgent(owner, "register", "-id=blue", "-address=127.0.0.9", "-tag=role=canary", "shop:8001");

  const soon = { timeout: 15_000 };
  await expect
    .poll(async () => JSON.parse(await readFile(targets, "utf8")), soon)
    .toMatchObject([
      { targets: ["127.0.0.1:8000"], labels: { role: "web", __meta_serf_service_id: "shop" } },
      { targets: ["127.0.0.9:8001"], labels: { role: "canary", __meta_serf_service_tag_role: "canary" } },
    ]);
  await expect
    .poll(async () => (await readFile(hosts, "utf8")).match(/(?<=(description|_PORT|_ADDRESS) ).*/g)?.join(" "), soon)
    .toBe("All 8000 127.0.0.1 All/blue 8001 127.0.0.9 Canary/blue 8001 127.0.0.9");
});
