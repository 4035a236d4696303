/** A second site at the same addresses of the balancers. Its instances share machines with the first, and come and go. */

import { readFileSync } from "node:fs";
import { readServersState } from "../../../src/plugins/built-in/haproxy/runtime-socket.ts";
import type { RunningProcess } from "../../support/system/processes.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";
import { Clients } from "./clients.ts";
import type { Backend, Site } from "./site.ts";

const patience = { deadlineMs: 180_000, intervalMs: 250 };

export class Blog {
  /** Undefined until the site is open. */
  clients: Clients | undefined;
  private readonly site: Site;
  /** The programs of each backend, by port. */
  private readonly instances = new Map<Backend, Map<number, RunningProcess>>();
  private lastPort = 9_000;

  constructor(site: Site) {
    this.site = site;
  }

  async open(backends: readonly Backend[]): Promise<void> {
    const { balancer } = this.site;
    for (const backend of backends) await this.add(backend, 2);
    await balancer.serf("wait", "-service=blog", `-members=${backends.length}`);
    for (const [plugin, bind] of Object.entries({ haproxy: ["127.0.0.1:8080"], nginx: ["127.0.0.1:8081"] })) {
      const pools = [
        { name: plugin, service: "web", bind },
        { name: "blog", service: "blog", bind, host: "blog" },
      ];
      await balancer.serf("plugin", "configure", plugin, `pools=${JSON.stringify(pools)}`);
    }
    this.clients = new Clients(balancer.server, ["haproxy", "nginx", "dns"], 10, 3_000, "blog");
  }

  /** Starts the programs that a backend lacks, and waits until all get requests. */
  async bringUp(backend: Backend): Promise<void> {
    if (this.clients === undefined) return;
    const programs = this.instances.get(backend) ?? (await this.add(backend, 1));
    for (const [port, { exit }] of programs) if (exit !== undefined) programs.set(port, await this.run(backend, port));
    const sinceMs = Date.now() + 2_000;
    const areServed = () => [...programs.keys()].every((port) => this.clients!.isServedBy(`${port}`, sinceMs));
    await waitFor(areServed, { what: `the blog of ${backend.agent.name}`, witnesses: [backend.agent], ...patience });
  }

  /** The former programs end after a fixed time, so a balancer that keeps them cuts downloads. */
  async replace(backend: Backend, count: number): Promise<void> {
    const programs = this.instances.get(backend)!;
    const former = new Map(programs);
    await this.add(backend, count);
    await this.bringUp(backend);
    for (const port of former.keys()) {
      await backend.agent.serf("deregister", `-id=i${port}`, "blog");
      programs.delete(port);
    }
    await sleep((this.site.downloadSeconds + 8) * 1_000);
    for (const program of former.values()) await program.kill();
  }

  /** Rejects unless all pools have exactly the registered instances. */
  async comparePools(): Promise<void> {
    if (this.clients === undefined) return;
    const { balancer, backends } = this.site;
    const wanted = [...backends].flatMap((one) => [...(this.instances.get(one)?.keys() ?? [])]).sort();
    const texts = {
      haproxy: readServersState(await balancer.serf("plugin", "haproxy", "servers"))
        .map(({ port }) => ` ${port} `)
        .join(),
      nginx: readFileSync(balancer.server.outside("upstreams.conf"), "utf8"),
      dns: await balancer.server.run(["dig", "+short", "@127.0.0.1", "-p", "8600", "blog.service.serf", "SRV"]),
    };
    for (const [route, text] of Object.entries(texts)) {
      const found = text.match(/(?<=[ :])9\d{3}(?= )/g)?.sort();
      if (`${found}` !== `${wanted}`) throw new Error(`the blog in ${route} has ${found}, and not ${wanted}`);
    }
  }

  /** An instance is registered before it listens, as a container is. */
  private async add(backend: Backend, count: number): Promise<Map<number, RunningProcess>> {
    const programs = this.instances.get(backend) ?? new Map();
    this.instances.set(backend, programs);
    for (const port of Array.from({ length: count }, () => ++this.lastPort)) {
      await backend.agent.serf("register", `-id=i${port}`, `blog:${port}/health`);
      programs.set(port, await this.run(backend, port));
    }
    return programs;
  }

  private run({ agent }: Backend, port: number): Promise<RunningProcess> {
    return agent.server.startBackend(this.site.downloadSeconds, port);
  }
}
