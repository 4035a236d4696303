/** Docker gives its ports out anew at each start, so a saved port can belong to another site. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { PluginServices } from "../../../src/plugin-host/plugin-services.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { runDoctor } from "../../support/agents/doctor.ts";
import { FakeEngine } from "../../support/fakes/container-engine.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

test.each([
  ["this boot", {}, 1],
  ["0.7.0, which does not name its boot", { boot: undefined }, 1],
  ["another boot", { boot: "former" }, 0],
])("the instances of a plugin from %s (%j) are taken over %i times", async (_, change, count) => {
  const folder = await sandbox.folder();
  const files = { dataFolderOf: () => folder, read: () => ({ configs: [{ name: "docker", enabled: true }] }) } as never;
  const former = new PluginServices(() => [], files);
  former.set("docker", [{ name: "shop", port: 32768 }]);
  former.handOver();
  const path = join(folder, "serf-hand-over");
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), ...change }));
  const declare = vi.fn(() => []);
  new PluginServices(declare, files).takeOver();
  expect(declare).toHaveBeenCalledTimes(count);
});

test.skipIf(process.platform === "win32")(
  "the doctor has a note while two services have no range of ports, or the same",
  async () => {
    const engine = new FakeEngine(join(await sandbox.folder(), "s"));
    await engine.start();
    const agent = await sandbox.startAgent({
      kind: "ours",
      name: "web-1",
      args: [`-data-dir=${await sandbox.folder()}`],
    });
    sandbox.onClose(() => engine.stop());
    const publish = (name: string, service: string, HostPort: string) =>
      Object.assign(engine.add(name, { "serf.service": `${service}:8000` }).HostConfig, {
        PortBindings: { "8000/tcp": [{ HostPort }] },
      });
    const notes = async () => (await runDoctor(agent.rpcAddress)).findings.filter(({ id }) => id === "ports-shared");
    publish("shop-1", "shop", "");
    publish("shop-2", "shop", "");
    publish("blog", "blog", "20000-20099");
    await commandHere(["plugin", `-rpc-addr=${agent.rpcAddress}`, "install", "docker", `socket=${engine.socket}`]);
    expect(await notes()).toEqual([]);
    publish("blog", "blog", "");
    expect(await notes()).toMatchObject([{ severity: "note", evidence: [expect.stringContaining("blog, shop")] }]);
    publish("blog", "blog", "20000-20099");
    publish("wiki", "wiki", "20000-20099");
    expect(await notes()).toMatchObject([{ evidence: [expect.stringMatching(/of blog, wiki .*20100-20199 is free/)] }]);
  },
);
