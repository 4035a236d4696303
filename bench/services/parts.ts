/** The measurements. Each takes the same steps for every system. */

import { ask, WebServer } from "../../test/support/network/web.ts";
import type { Sandbox } from "../../test/support/sandbox.ts";
import { sleep, waitFor } from "../../test/support/wait-for.ts";
import { datagramsSent, isOwnNetwork, segmentsSent, trafficAtRest } from "../cluster/network.ts";
import { find } from "../run/peers.ts";
import { cpuMs, residentMB } from "../support/process-figures.ts";
import { withUnit } from "../support/table.ts";
import { askByTcp, askByUdp, questionFor } from "./dns-client.ts";
import { crowd, drain } from "./drains.ts";
import { type Part, type Report, rounds, summarize } from "./part.ts";
import type { Instance, Owner, System } from "./system.ts";

export const parts: Readonly<Record<string, Part>> = { haproxy, reader, drain, crowd, idle, churn, dns };

/** Longer than the time in which agents merge events. */
const quietMs = 1_200;
/** A multiple of the intervals of push/pulls (90 s) and of TCP keep-alives (60 s). */
const idleMs = 180_000;
const churnMs = 180_000;
const members = 100;
const instancesEach = 100;
/** Consul closes a connection after 128. */
const questionsInBatch = 100;

async function haproxy(sandbox: Sandbox, system: System, report: Report): Promise<void> {
  if (find("haproxy") === undefined) return;
  for (const update of system.updates) {
    const port = await sandbox.port();
    const join = await system.start(sandbox, { name: "seed" });
    const owner = await system.start(sandbox, { name: "owner", join });
    await system.start(sandbox, { name: "balancer", join, pool: { port, update, check: true } });
    const add = async (one: Instance) => timeChange(owner, one, async () => (await ask(port)) === one.id);
    await add(await startWeb(sandbox, "first"));
    const timesMs: number[] = [];
    while (timesMs.length < rounds) {
      const instance = await startWeb(sandbox, `new-${timesMs.length}`);
      timesMs.push(await add(instance));
      // HAProxy ignores a signal while it still reloads.
      await sleep(200);
      await owner.deregister(instance);
    }
    report(`time until a new instance gets its first request, if HAProxy is updated by ${update}`, summarize(timesMs));
    await sleep(quietMs);
    await sandbox.close();
  }
}

async function reader(sandbox: Sandbox, system: System, report: Report): Promise<void> {
  const { owner } = await system.startCrowd(sandbox, members, await instancesOfMember(sandbox));
  await settle();
  const dnsPort = await sandbox.port();
  const startedMs = performance.now();
  const agent = await system.start(sandbox, { name: "reader", join: owner, dnsPort });
  await waitFor(async () => (await agent.countInstances()) === members * instancesEach, { what: "all instances" });
  report(
    "time until a new agent has started and lists all 10,000 instances",
    withUnit(performance.now() - startedMs, "ms"),
  );
  await settle();
  const timesMs: number[] = [];
  while (timesMs.length < rounds) {
    const name = `new-${timesMs.length}`;
    const question = questionFor(`${name}.service.${system.zone}`, "A");
    // Tags cannot express an address, so the reader needs the list.
    const instance = { name, id: name, port: 8_000, address: "127.1.0.1" };
    timesMs.push(await timeChange(owner, instance, async () => (await askByUdp(dnsPort, question)) === 1));
  }
  report("time until an agent with 10,000 instances serves a new instance by DNS", summarize(timesMs));
}

async function idle(sandbox: Sandbox, system: System, report: Report): Promise<void> {
  if (find("haproxy") === undefined) return;
  for (const hasInstances of [false, true]) {
    const what = hasInstances ? "10,000 instances" : "no instances";
    const instances = hasInstances ? await instancesOfMember(sandbox) : [];
    const { owner, allGossip } = await system.startCrowd(sandbox, members, instances);
    // HAProxy's checks would count as packets.
    const pool = { port: await sandbox.port(), update: "socket", check: false } as const;
    const { pid, countInstances } = await system.start(sandbox, { name: "balancer", join: owner, pool });
    if (hasInstances) await waitFor(() => ask(pool.port), { what: "an answer through HAProxy" });
    await settle();
    if (allGossip) {
      const [datagrams, segments] = [datagramsSent(pid), segmentsSent(pid)];
      await sleep(idleMs);
      const rate = (count: number) => ((count * 1_000) / idleMs / (members + 1)).toFixed(2);
      const rates = `${rate(datagramsSent(pid) - datagrams)} UDP, ${rate(segmentsSent(pid) - segments)} TCP`;
      report(
        `packets per second of an idle member, in a cluster with ${what}`,
        isOwnNetwork() ? rates : "needs a network namespace",
      );
    }
    report(`idle, ${what}: memory of the balancer's agent`, withUnit(residentMB(pid), "MB"));
    await waitFor(async () => (await countInstances()) === members * instances.length, { what: "all instances" });
    await sandbox.close();
  }
}

async function churn(sandbox: Sandbox, system: System, report: Report): Promise<void> {
  if (find("haproxy") === undefined) return;
  const pool = { port: await sandbox.port(), update: "socket", check: true } as const;
  const role = { name: "balancer", pool, dnsPort: await sandbox.port(), dashboardPort: await sandbox.port() };
  const balancer = await system.start(sandbox, role);
  const owner = await system.start(sandbox, { name: "owner", join: balancer });
  const running: (Instance & { close(): Promise<void> })[] = [];
  let [count, highestMB] = [0, 0];
  const add = async (): Promise<void> => {
    const server = await WebServer.start(`web-${count++}`);
    const instance = { name: "web", id: server.name, port: server.port };
    running.push({ ...instance, close: () => server.close() });
    await owner.register([instance]);
  };
  sandbox.onClose(() => Promise.all(running.map((one) => one.close())));
  while (running.length < 200) await add();
  for (const endMs = performance.now() + churnMs; performance.now() < endMs;) {
    const turn = sleep(250);
    const oldest = running.shift()!;
    await Promise.all([add(), owner.deregister(oldest), ask(pool.port).catch(() => undefined), turn]);
    await oldest.close();
    highestMB = Math.max(highestMB, residentMB(balancer.pid));
  }
  const memory = `${withUnit(residentMB(balancer.pid), "MB")} (highest: ${withUnit(highestMB, "MB")})`;
  report("4 of 200 instances are replaced each second: memory of the balancer's agent", memory);
  report(
    "4 of 200 instances are replaced each second: its CPU",
    withUnit((1_000 * cpuMs(balancer.pid)) / churnMs, "ms/s"),
  );
}

async function dns(sandbox: Sandbox, system: System, report: Report): Promise<void> {
  const dnsPort = await sandbox.port();
  const agent = await system.start(sandbox, { name: "dns", dnsPort });
  const instances = Array.from({ length: 300 }, (_, index) => {
    return { name: "web", id: `web-${index}`, port: 8_000, address: `127.1.${index >> 8}.${index & 255}` };
  });
  await agent.register(instances);
  for (const type of ["A", "SRV"] as const) {
    const question = questionFor(`web.service.${system.zone}`, type);
    await waitFor(async () => (await askByTcp(dnsPort, question)) === instances.length, { what: "all records" });
    for (const [transport, askBy] of Object.entries({ UDP: askByUdp, TCP: askByTcp })) {
      const measure = async (): Promise<string> => {
        const [beforeMs, endMs] = [cpuMs(agent.pid), performance.now() + 2_000];
        let [count, records] = [0, 0];
        for (; performance.now() < endMs; count += questionsInBatch)
          records = await askBy(dnsPort, question, questionsInBatch);
        return `${withUnit((1_000 * (cpuMs(agent.pid) - beforeMs)) / count, "µs")} (${records} records)`;
      };
      await measure(); // warms up
      report(`CPU time to answer one DNS query of type ${type} over ${transport}`, await measure());
    }
  }
}

async function startWeb(sandbox: Sandbox, id: string): Promise<Instance> {
  const server = await WebServer.start(id);
  sandbox.onClose(() => server.close());
  return { name: "web", id, port: server.port };
}

/** One instance of each of 100 services. Only `web` gets connections. */
async function instancesOfMember(sandbox: Sandbox): Promise<Instance[]> {
  const others = Array.from({ length: instancesEach - 1 }, (_, index) => {
    return { name: `service-${index}`, id: `container-${index}`, port: 8_000 + index };
  });
  return [...others, await startWeb(sandbox, "blue")];
}

/** Returns the time from the start of a registration until it has an effect. */
async function timeChange(owner: Owner, instance: Instance, hasArrived: () => Promise<boolean>): Promise<number> {
  await sleep(quietMs);
  const startedMs = performance.now();
  const arrival = waitFor(hasArrived, { what: instance.id, intervalMs: 2 }).then(() => performance.now() - startedMs);
  return (await Promise.all([arrival, owner.register([instance])]))[0];
}

function settle(): Promise<void> {
  return isOwnNetwork() ? trafficAtRest(members) : sleep(5_000);
}
