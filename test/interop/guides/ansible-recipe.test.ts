/** The inventory in docs/guides/INTEGRATIONS.md, with the real Ansible. No command here connects to a host. */

import { rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { describe, expect, it } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { askAgent, fastest } from "../../support/agents/ask-agent.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { waitFor } from "../../support/wait-for.ts";
import { hasIpv6, Machine, recipeOf, startInstance } from "./integrations-page.ts";

const ansibleInventory = requirePeer("ansible-inventory");
const jq = requirePeer("jq");

describe.skipIf(ansibleInventory === undefined || jq === undefined)("the recipe for Ansible", () => {
  const recipe = recipeOf("Ansible");

  async function prepare(): Promise<Machine> {
    const others = ["ansible", "ansible-playbook"].map((name) => join(dirname(ansibleInventory!), name));
    const machine = await Machine.create([ansibleInventory!, ...others, jq!]);
    expect(await machine.run(recipe.prepare, { rpcAddress: "" })).toMatchObject({ code: 0 });
    return machine;
  }

  async function expectFailure(machine: Machine, agent: Agent, reason: string, command = recipe.run): Promise<void> {
    const { code, stderr } = await machine.run(command, agent);
    expect(stderr.replace(/\s+/g, " ")).toContain(reason);
    expect(code).toBe(1);
  }

  it("The groups follow a failed check, maintenance, an empty pool, its return and a killed agent", async () => {
    const machine = await prepare();
    const local = await machine.sandbox.startAgent({ kind: "ours", name: "control" });
    const start = (name: string) => startInstance(machine, { name, join: [local], port: machine.port });
    const [one, two] = await Promise.all([start("web-1"), start("web-2")]);
    const both = ["web-1", "web-2"];
    await waitForHealth(local, "up", "up");
    expect(await machine.run(recipe.run, local)).toEqual({
      code: 0,
      stdout: expect.stringMatching(/^\s*hosts \(2\):\s+web-1\s+web-2\s*$/),
      stderr: "",
    });

    await writeFile(one.brokenFile, "");
    await waitForHealth(local, "down", "up");
    expect((await inventory(machine, local)).groups).toEqual({ svc_api: both, up_api: ["web-2"] });

    await askAgent(two.agent, "maint", "-enable");
    await waitForHealth(local, "down", "maintenance");
    expect((await inventory(machine, local)).groups).toEqual({ svc_api: both });
    await expectFailure(machine, local, "Could not match supplied host pattern");
    await writeFile(join(machine.folder, "play.yml"), "- {hosts: up_api, gather_facts: false}\n");
    await expectFailure(machine, local, "Could not match supplied host pattern", "ansible-playbook play.yml");

    await rm(one.brokenFile);
    await two.agent.kill();
    await waitForHealth(local, "up", "failed");
    expect((await inventory(machine, local)).groups).toEqual({ svc_api: both, up_api: ["web-1"] });
  });

  it("Ansible fails if the agent has not joined, knows no service, or is unreachable", async () => {
    const machine = await prepare();
    const { sandbox } = machine;
    // An empty inventory matches "all", so only the failure of the script can stop this command.
    const listAll = "ansible all --list-hosts";
    const args = [`-retry-join=127.0.0.1:${await sandbox.port()}`, `-service=api:${machine.port}`];
    const searching = await sandbox.startAgent({ kind: "ours", name: "web-1", args });
    await expectFailure(machine, searching, "has not joined", listAll);
    const alone = await sandbox.startAgent({ kind: "ours", name: "control" });
    await expectFailure(machine, alone, "no member has a service", listAll);
    await alone.kill();
    await expectFailure(machine, alone, "connection refused", listAll);
  });

  it("Names of nodes and services become neither code nor reserved names", async () => {
    const machine = await prepare();
    const { sandbox, port } = machine;
    const services = ["all", "my-db", "9p"].map((service) => `-service=${service}:${port}`);
    const local = await sandbox.startAgent({ kind: "ours", name: "db_1.example", args: services });
    const names = ["a{{6*7}}", "-v", "a\n", "all", "ungrouped", "localhost", "svc_api", "up_api"];
    for (const name of names)
      await sandbox.startAgent({ kind: fastest, name, join: [local], args: [`-tag=svc.api=${port}`] });
    await waitForHealth(local, ...[...services, ...names].map(() => "unchecked"));

    const [named, unnamed] = [["db_1.example"], ["127.0.0.1"]];
    expect(await inventory(machine, local)).toEqual({
      groups: {
        ...{ svc_all: named, svc_my_db: named, svc_9p: named, svc_api: unnamed },
        ...{ up_all: named, up_my_db: named, up_9p: named, up_api: unnamed },
      },
      hostvars: { "db_1.example": { ansible_host: "127.0.0.1" }, "127.0.0.1": { ansible_host: "127.0.0.1" } },
    });
  });

  it("A member with two instances is one host, at its own address", async () => {
    const machine = await prepare();
    const local = await machine.sandbox.startAgent({ kind: "ours", name: "web-1", args: ["-service=api:8001"] });
    await askAgent(local, "register", "-id=blue", "-address=127.0.0.9", "api:8002");
    await waitForHealth(local, "unchecked", "unchecked");
    expect(await inventory(machine, local)).toEqual({
      groups: { svc_api: ["web-1"], up_api: ["web-1"] },
      hostvars: { "web-1": { ansible_host: "127.0.0.1" } },
    });
  });

  it.skipIf(!hasIpv6)("A host has its IPv6 address without brackets, as ssh takes it", async () => {
    const machine = await prepare();
    const local = await machine.sandbox.startAgent({
      kind: "ours",
      name: "six",
      listen: [`-bind=[::1]:${await machine.sandbox.port()}`],
      args: [`-service=api:${machine.port}`],
    });
    expect((await inventory(machine, local)).hostvars).toEqual({ six: { ansible_host: "::1" } });
  });
});

/** Returns the groups that have hosts, and the variables of the hosts. Fails if Ansible warns. */
async function inventory(machine: Machine, agent: Agent): Promise<{ groups: unknown; hostvars: unknown }> {
  const { code, stdout, stderr } = await machine.run("ansible-inventory --list", agent);
  expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
  const all = JSON.parse(stdout) as Record<string, { hosts?: string[]; hostvars?: unknown }>;
  const groups = Object.entries(all).flatMap(([group, { hosts }]) => (hosts === undefined ? [] : [[group, hosts]]));
  return { groups: Object.fromEntries(groups), hostvars: all["_meta"]?.hostvars };
}

/** Waits until the instances, sorted by service and node, have this health. */
async function waitForHealth(agent: Agent, ...wanted: readonly string[]): Promise<void> {
  await waitFor(
    async () => {
      const { stdout } = await askAgent(agent, "services", "-format=json");
      const { services } = JSON.parse(stdout) as { services: { health: string }[] };
      expect(services.map(({ health }) => health)).toEqual(wanted);
    },
    { what: `the health ${wanted.join(", ")}`, intervalMs: 100, witnesses: [agent] },
  );
}
