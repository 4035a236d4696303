/** Three agents of a release are upgraded one at a time, while HAProxy gets requests and two programs call each other. */

import { existsSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import type * as Library from "../../src/index.ts";
import { loopback } from "../support/network/loopback.ts";
import { ask, Load } from "../support/network/web.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { useSandbox } from "../support/sandbox.ts";
import { RunningProcess } from "../support/system/processes.ts";
import { sleep, waitFor } from "../support/wait-for.ts";
import { root as today } from "./builds.ts";
import { Machine } from "./machine.ts";

const { RELEASE_VERSION: version = "", RELEASE_FOLDER: release = "" } = process.env;
const haproxyProgram = requirePeer("haproxy");
const key = Buffer.alloc(16, 1);
const names = ["web-1", "web-2", "web-3"];

describe.skipIf(haproxyProgram === undefined)(`a rolling upgrade from ${version} under load`, async () => {
  const sandbox = useSandbox();
  const machines = await Promise.all(names.map((name) => Machine.create(name, sandbox)));
  // The balancer's agent is upgraded second, so each version of its plugin serves beside members of the other.
  const balancer = machines[1]!;
  const front = await sandbox.port();
  const flags = new Map<Machine, string[]>();
  const calls = { answered: new Map<string, number>(), failures: [] as string[] };
  let load: Load;
  let deployed = 0;

  /** The application fails its requests while the deploy's script runs, so only a drain keeps clients from noticing. */
  async function startApplication(machine: Machine): Promise<number> {
    const port = await sandbox.port();
    const server = createServer(({ url }, response) => {
      const isBroken = url !== "/health" && existsSync(machine.pathOf("replacing"));
      response.writeHead(isBroken ? 500 : 200).end(machine.name);
    });
    await new Promise<void>((resolve) => server.listen(port, loopback, resolve));
    sandbox.onClose(async () => void server.close().closeAllConnections());
    return port;
  }

  /** HAProxy runs as a service of its own, as the production guide advises, so it outlasts its agent. */
  async function startHaproxy(): Promise<void> {
    const [base, config, socket, master] = ["base.cfg", "pools.cfg", "admin", "master"].map((name) =>
      balancer.pathOf(name),
    );
    const timeouts = ["connect", "client", "server"].map((name) => `timeout ${name} 20s\n`).join("");
    balancer.write("base.cfg", `global\nstats socket ${socket} level admin expose-fd listeners\ndefaults\n${timeouts}`);
    balancer.write("pools.cfg", "");
    const words = ["-W", "-S", master!, "-f", base!, "-f", config!];
    const haproxy = new RunningProcess(haproxyProgram!, words, { title: "haproxy" });
    sandbox.onClose(async () => {
      haproxy.signal("SIGTERM");
      await haproxy.exited;
    });
    await waitFor(() => existsSync(socket!), { what: "HAProxy's socket", witnesses: [haproxy] });
    const files = [`base_config=${base}`, `config=${config}`, `socket=${socket}`, `master_socket=${master}`];
    const pool = ["service=shop", `bind=${loopback}:${front}`];
    await balancer.run("plugin", "install", "haproxy", "run=service", `program=${haproxyProgram}`, ...files, ...pool);
  }

  async function startProgram(folder: string, nodeName: string): Promise<Library.SerfNode> {
    const { createSerf }: typeof Library = await import(join(folder, "dist/index.js"));
    const node = await createSerf({ nodeName, bind: `${loopback}:0`, memberlist: { keys: [key] } });
    sandbox.onClose(() => node.shutdown());
    node.serve("name", () => nodeName);
    await node.join([balancer.address]);
    return node;
  }

  async function keepCalling(caller: Library.SerfNode, member: string): Promise<void> {
    while (caller.state === "alive") {
      await caller.call(member, "name").then(
        (answer) => calls.answered.set(`${answer}`, (calls.answered.get(`${answer}`) ?? 0) + 1),
        (error) => calls.failures.push(String(error)),
      );
      await sleep(20);
    }
  }

  /** Waits until each application and each program has answered again, and expects that nothing has failed so far. */
  async function expectServing(): Promise<void> {
    const counts = () => [
      ...names.map((name) => load.answers[name] ?? 0),
      ...["released", "current"].map((name) => calls.answered.get(name) ?? 0),
    ];
    const before = counts();
    await waitFor(() => counts().every((count, index) => count > before[index]!), {
      what: "further answers from all applications and programs",
      witnesses: machines,
    });
    expect({ requests: load.failures.slice(0, 5), calls: calls.failures }).toEqual({ requests: [], calls: [] });
  }

  beforeAll(async () => {
    for (const machine of machines) {
      const script = `cd ${machine.pathOf("")}; touch replacing; cat >>versions; sleep 0.3; rm replacing`;
      // The systemd unit sets this option.
      machine.write("serf.json", JSON.stringify({ restart_on_terminate: true }));
      flags.set(machine, [
        `-data-dir=${machine.pathOf("data")}`,
        `-encrypt=${key.toString("base64")}`,
        `-service=shop:${await startApplication(machine)}/health`,
        `-event-handler=run:deploy=${script}`,
        ...machines.map(({ address }) => `-retry-join=${address}`),
        `-config-file=${machine.pathOf("serf.json")}`,
      ]);
      await machine.start(release, flags.get(machine)!);
    }
    for (const machine of machines) await machine.ask("wait", "-service=shop", "-members=3");
    await startHaproxy();
    await waitFor(() => ask(front), { what: "the first answer", witnesses: [balancer] });
    const [released, current] = [await startProgram(release, "released"), await startProgram(today, "current")];
    await waitFor(() => released.member("current") !== undefined, { what: "the programs to know each other" });
    void keepCalling(released, "current");
    void keepCalling(current, "released");
    load = new Load(front, 2);
    sandbox.onClose(() => load.stop());
    await expectServing();
  }, 120_000);

  test.each(machines)("no request or call fails in the upgrade of $name, or in deploys after it", async (machine) => {
    await machine.stop("SIGTERM");
    await machine.start(today, flags.get(machine)!);
    for (const one of machines) await one.ask("wait", "-joined", "-service=shop", "-members=3");
    await expectServing();

    // Until the end, the first machine has today's command and agent, and the last one has those of the release.
    for (const caller of [machines[0]!, machines[2]!]) {
      deployed += 1;
      expect(await caller.run("deploy", "-drain=1s", "shop", `${deployed}`)).toContain(`3 ok: ${names.join(", ")}\n`);
      for (const one of machines) expect(one.linesOf("versions").at(-1)).toBe(`${deployed}`);
      await expectServing();
    }
  });
});
