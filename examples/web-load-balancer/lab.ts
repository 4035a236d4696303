/** The load balancer `ha` and its web servers. After each change, waits until the page of statistics shows the live servers. */

import assert from "node:assert/strict";
import { eventually } from "../shared/hosts.ts";
import { type Machines, openMachines, ports } from "./machines.ts";

/** The totals of load.mjs. */
export interface Load {
  readonly requests: number;
  /** Requests by the server that answered. */
  readonly answers: Readonly<Record<string, number>>;
  /** Requests by error. */
  readonly failures: Readonly<Record<string, number>>;
}

export class Lab {
  readonly machines: Machines;
  private readonly live = new Set<string>();

  private constructor(machines: Machines) {
    this.machines = machines;
  }

  static async open(): Promise<Lab> {
    return new Lab(await openMachines());
  }

  async start(...names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.machines.start(name, ["serf", "agent", name === "ha" ? "-config-dir=ha" : "-config-dir=web"]);
      this.live.add(name);
    }
    await this.followed();
  }

  async stop(name: string): Promise<void> {
    this.live.delete(name);
    await this.machines.stop(name);
    await this.followed();
  }

  async kill(name: string): Promise<void> {
    this.live.delete(name);
    await this.machines.kill(name);
    await this.followed();
  }

  /** Waits until the page of statistics shows exactly the live servers. */
  async followed(): Promise<void> {
    if (!this.live.has("ha")) return;
    const expected = [...this.live].filter((name) => name !== "ha").sort();
    await eventually(`the page of statistics with ${expected.join(", ") || "no server"}`, async () =>
      assert.deepEqual(
        await this.servers(),
        expected.map((name) => `${name} UP`),
      ),
    );
  }

  /** The servers on the page of statistics, each with its state: "s1 UP". */
  async servers(): Promise<readonly string[]> {
    const rows = (await this.statistics()).split("\n").map((row) => row.split(","));
    const status = rows[0]?.indexOf("status") ?? -1;
    return rows
      .filter(([proxy, server]) => proxy === "web" && server !== "BACKEND")
      .map((row) => `${row[1]} ${row[status]?.split(" ")[0]}`)
      .sort();
  }

  /** The page of statistics as comma-separated values. */
  statistics(): Promise<string> {
    return this.machines.curl("-sS", "--max-time", "5", `http://localhost:${ports.statistics}/;csv`);
  }

  /** Starts a client on a machine of its own. Returns a function that reads its totals. */
  async load(): Promise<() => Promise<Load>> {
    const address = (await this.machines.run("ha", "hostname", "-I")).trim();
    await this.machines.start("client", ["node", "load.mjs", `http://${address}/`]);
    return async () => JSON.parse((await this.machines.logs("client")).trim().split("\n").at(-1) || '{"requests":0}');
  }
}
