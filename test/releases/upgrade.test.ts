/**
 * Four encrypted agents of a release are replaced by today's one at a time, while user events flow. Operators change
 * keys, tags, plugins and maintenance on the way.
 */

import { Resolver } from "node:dns/promises";
import { afterAll, describe, expect, test } from "vitest";
import type { MemberView } from "../support/agents/agent.ts";
import { loopback } from "../support/network/loopback.ts";
import { WebServer } from "../support/network/web.ts";
import { useSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";
import { root as today } from "./builds.ts";
import { EventFlow } from "./event-flow.ts";
import { Machine } from "./machine.ts";

const { RELEASE_VERSION: version, RELEASE_FOLDER: release = "" } = process.env;

const keys = [1, 2, 3, 4].map((byte) => Buffer.alloc(32, byte).toString("base64"));
/** How each agent is stopped. Only SIGINT makes it leave. */
const signals = { n1: "SIGINT", n2: "SIGTERM", n3: "SIGKILL", n4: "SIGINT" } as const;
const names = Object.keys(signals) as (keyof typeof signals)[];

describe(`upgrade of a ${version} cluster`, async () => {
  const sandbox = useSandbox();
  const machines = await Promise.all(names.map((name) => Machine.create(name, sandbox)));
  const [n1, n2, n3, n4] = machines as [Machine, Machine, Machine, Machine];
  const dnsPort = await sandbox.port();
  const service = await WebServer.start("api");
  const flow = new EventFlow(machines);
  afterAll(() => Promise.all([flow.stop(), service.close()]));

  /** What the operator has asked for. */
  const wanted = {
    key: keys[0]!,
    phase: "",
    inMaintenance: undefined as Machine | undefined,
    plugins: new Map(machines.map((machine) => [machine, [] as string[]])),
  };
  const wantedPool = () => machines.filter((machine) => machine !== wanted.inMaintenance).map(({ name }) => name);

  function flagsOf(machine: Machine): string[] {
    const state = [`-data-dir=${machine.pathOf("data")}`, `-encrypt=${keys[0]}`, `-service=api:${service.port}/`];
    const seeds = [n1, n2].map(({ address }) => `-retry-join=${address}`);
    return [...state, ...seeds, `-tags-file=${machine.pathOf("tags")}`, EventFlow.handlerFlag(machine)];
  }

  async function install(machine: Machine, plugin: string, ...options: string[]): Promise<void> {
    await machine.run("plugin", "install", plugin, ...options);
    wanted.plugins.get(machine)!.push(plugin);
  }

  /** Sets a new key, new tags, and another node in maintenance. */
  async function operate(phase: string, key: string, inMaintenance: Machine): Promise<void> {
    for (const flag of [`-install=${key}`, `-use=${key}`, `-remove=${wanted.key}`]) await n2.run("keys", flag);
    await Promise.all(machines.map((one) => one.run("tags", "-set=role=web", `-set=phase=${phase}-${one.name}`)));
    Object.assign(wanted, { key, phase });
    await wanted.inMaintenance?.run("maint", "-disable");
    await inMaintenance.run("maint", "-enable", "-reason=disk");
    wanted.inMaintenance = inMaintenance;
    await expectKept();
    expect(newFailures()).toEqual([]);
  }

  const eventually = (what: string, condition: () => unknown) =>
    waitFor(condition, { what, intervalMs: 200, witnesses: machines });
  const membersOf = async (machine: Machine): Promise<MemberView[]> =>
    JSON.parse(await machine.ask("members", "-format=json")).members.toSorted((a: MemberView, b: MemberView) =>
      a.name.localeCompare(b.name),
    );

  async function expectAllAlive(): Promise<void> {
    for (const machine of machines)
      await eventually(`${machine.name} to list all members as alive`, async () =>
        expect((await membersOf(machine)).map(({ name, status }) => `${name} ${status}`)).toEqual(
          names.map((name) => `${name} alive`),
        ),
      );
  }

  async function expectKept(): Promise<void> {
    for (const machine of machines) {
      await eventually(`${machine.name} to list all tags`, async () => {
        const members = await membersOf(machine);
        expect(members.map(({ tags }) => tags["phase"]).join()).toBe(names.map((n) => `${wanted.phase}-${n}`).join());
        expect(members[2]!.tags["check"]).toBe(wanted.inMaintenance === n3 ? "down" : "up");
      });
      await eventually(`the plugins of ${machine.name} to run`, async () => {
        const { plugins } = JSON.parse(await machine.ask("plugin", "list", "-format=json"));
        const states = plugins.map(({ plugin, state }: Record<string, string>) => `${plugin} ${state}`);
        expect(states.sort()).toEqual(
          wanted.plugins
            .get(machine)!
            .map((name) => `${name} running`)
            .sort(),
        );
      });
      await eventually(`the pool of ${machine.name}`, () =>
        expect(machine.linesOf("pools").at(-1)?.trim()).toBe(wantedPool().join(" ")),
      );
    }
    const listed = (await n1.ask("keys", "-list")).match(/\S+ +\[\d\/\d\]/g)?.map((line) => line.replace(/ +/, " "));
    expect(listed).toEqual([`${wanted.key} [4/4]`]);
    const resolver = new Resolver({ timeout: 1_000, tries: 1 });
    resolver.setServers([`${loopback}:${dnsPort}`]);
    for (const name of names)
      await eventually(`${name} in DNS and in the hosts file`, async () => {
        expect(await resolver.resolve4(`${name}.node.serf`)).toEqual([loopback]);
        expect(n2.linesOf("hosts")).toContain(`${loopback}\t${name}`);
      });
  }

  const logLengths = new Map<object, number>();
  /** The members that any agent has reported as failed since the last call. */
  function newFailures(): string[] {
    const texts = machines
      .flatMap(({ agents }) => agents)
      .map((agent) => {
        const text = agent.stdout.slice(logLengths.get(agent));
        logLengths.set(agent, agent.stdout.length);
        return text;
      });
    return [...new Set(texts.join("\n").match(/(?<=EventMemberFailed: )\S+/g))];
  }

  async function replace(name: keyof typeof signals): Promise<void> {
    const machine = machines[names.indexOf(name)]!;
    const poolsBefore = machines.map((one) => one.linesOf("pools").length);
    await flow.excuse(machine);
    await machine.stop(signals[name]);
    await flow.pass(10);
    await machine.start(today, flagsOf(machine));
    // A boot script sends its event at once.
    await flow.send(machine);
    await expectAllAlive();
    flow.require(machine);
    await flow.pass(10);
    await expectKept();
    await flow.expectDelivered();

    const mayFail = signals[name] === "SIGINT" ? undefined : name;
    expect(
      newFailures().filter((failed) => failed !== mayFail),
      "members reported as failed",
    ).toEqual([]);
    const others = (pool: readonly string[]) => pool.filter((server) => server !== name && server !== "");
    for (const [index, one] of machines.entries())
      for (const pool of one.linesOf("pools").slice(poolsBefore[index]))
        expect(others(pool.split(" ")), `the other servers in a pool that ${one.name} wrote`).toEqual(
          others(wantedPool()),
        );
    if (wanted.inMaintenance === machine)
      for (const [index, one] of machines.entries())
        expect(one.linesOf("pools").slice(poolsBefore[index]).join(), "pools during maintenance").not.toContain(name);
  }

  test("a cluster of a released version starts, and accepts plugins, keys and tags", async () => {
    for (const machine of machines) await machine.start(release, flagsOf(machine));
    await expectAllAlive();
    const text = '{{#each (where alive service="api")}}{{word name}} {{/each}}\n';
    for (const machine of machines) {
      const reload = `cat {{file}} >>${machine.pathOf("pools")}`;
      const templates = [{ text, destination: machine.pathOf("pool"), reload }];
      await install(machine, "template", `templates=${JSON.stringify(templates)}`);
    }
    await install(n1, "dns", `listen=${loopback}:${dnsPort}`);
    await install(n2, "hosts", `file=${n2.pathOf("hosts")}`);
    await install(n3, "check", `checks={"http": "http://${loopback}:${service.port}/"}`);
    void flow.start();
    await operate("released", keys[1]!, n4);
  });

  test.each(names.slice(0, 2))("upgrading %s keeps the cluster's keys, tags, plugins and events", (name) =>
    replace(name),
  );

  test("a cluster with mixed versions accepts key and tag changes", () => operate("mixed", keys[2]!, n3));

  test.each(names.slice(2))("upgrading %s keeps the cluster's keys, tags, plugins and events", (name) => replace(name));

  test("an upgraded cluster accepts key and tag changes and a new plugin", async () => {
    await install(n4, "monitoring", `prometheus_file=${n4.pathOf("targets.json")}`);
    await operate("upgraded", keys[3]!, n1);
  });

  test("an upgrade delivers each required user event once", async () => {
    await flow.stop();
    await flow.expectDelivered();
    expect(newFailures()).toEqual([]);
    console.log(flow.summary);
  });
});
