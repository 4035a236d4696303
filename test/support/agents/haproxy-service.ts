import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { askMaster } from "../../../src/plugins/built-in/haproxy/master.ts";
import type { Sandbox } from "../sandbox.ts";
import { RunningProcess } from "../system/processes.ts";
import { commandHere } from "./command-here.ts";

/** Starts an HAProxy as a service manager would, and installs the plugin for it with these options. */
export async function installHaproxyService(sandbox: Sandbox, haproxy: string, rpcAddress: string, options: string[]) {
  const folder = await sandbox.folder();
  const [base, config, master] = [join(folder, "base.cfg"), join(folder, "serf.cfg"), join(folder, "master.sock")];
  const lines = ["global", `stats socket ${folder}/admin.sock level admin`, "defaults", "timeout connect 5s", ""];
  writeFileSync(base, lines.join("\n"));
  writeFileSync(config, "");
  const service = new RunningProcess(haproxy, ["-W", "-S", master, "-f", base, "-f", config], { title: "haproxy" });
  sandbox.onClose(() => service.kill());
  await expect.poll(() => askMaster(master)).toBeDefined();
  const paths = [`base_config=${base}`, `config=${config}`, `master_socket=${master}`];
  const words = ["plugin", "install", "haproxy", "run=service", ...paths, ...options];
  expect(await commandHere(words, { SERF_RPC_ADDR: rpcAddress })).toMatchObject({ code: 0 });
  return { service, worker: async () => (await askMaster(master))!.workers[0]! };
}
