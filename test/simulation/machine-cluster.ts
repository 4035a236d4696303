import { programTag } from "../../src/base/cluster/services.ts";
import type { MemberTable } from "../../src/memberlist/members/member-table.ts";
import { Serf } from "../../src/serf/serf.ts";
import { listServices } from "../../src/services/instances.ts";
import { OwnInstances } from "../../src/services/own/own-instances.ts";
import { noSources } from "../../src/services/own/sources.ts";
import { Catalog } from "../../src/services/view/catalog.ts";
import { type SimulatedHost, SimulatedNetwork } from "../../src/simulator/index.ts";

interface Process {
  readonly host: SimulatedHost;
  readonly serf: Serf;
}

/** Machines with an agent and a number of programs. The first agent reads the pools, and the last machine is the victim. */
export class MachineCluster {
  readonly network: SimulatedNetwork;
  /** Each begins with its agent. */
  readonly machines: readonly (readonly Process[])[];
  /** The running members that any node has marked as failed. */
  readonly falseFailures = new Set<string>();
  private readonly catalog: Catalog;

  /** The nodes of a plain machine probe programs like other members, as HashiCorp Serf does. */
  constructor(programCounts: readonly number[], seed: number, isPlain: (machine: number) => boolean = () => false) {
    this.network = new SimulatedNetwork({ seed, latencyMs: 1, logLinesMax: 0 });
    this.machines = programCounts.map((count, index) => this.startMachine(`10.0.0.${index + 1}`, count));
    for (const { serf } of this.machines.filter((_, index) => isPlain(index)).flat())
      Object.assign(serf.memberlist["deps"].delegates, { isProgram: undefined });
    this.network.run(1_000);
    for (const { serf } of this.machines.flat()) this.introduce(serf);
    this.catalog = new Catalog(this.reader.serf, this.reader.host);
    this.catalog.keepListsCurrent();
    this.network.run(3_000 + ((seed * 137) % 1_000));
  }

  get reader(): Process {
    return this.machines[0]![0]!;
  }

  get victim(): readonly Process[] {
    return this.machines.at(-1)!;
  }

  /** The number of the victim's instances in the reader's pool: one of the agent, and one of each program. */
  get pooled(): number {
    const agent = this.reader.serf.member(this.victim[0]!.serf.options.nodeName)!;
    return listServices([this.catalog.inPools(agent)]).filter(({ serving }) => serving).length;
  }

  /** The number of the victim's members that a pool by tag would take. */
  get aliveForPools(): number {
    const members = this.victim.flatMap(({ serf }) => this.reader.serf.member(serf.options.nodeName) ?? []);
    return members.filter((member) => this.catalog.inPools(member).status === "alive").length;
  }

  /** Cuts the victim's power, and returns the time until it is out of the pool. */
  timePowerLoss(): number {
    const { network } = this;
    if (this.pooled !== this.victim.length) throw new Error("the victim is not in the pool");
    const startMs = network.nowMs;
    for (const { host } of this.victim) host.losePower();
    while (this.pooled > 0 && network.nowMs - startMs < 600_000) network.run(100);
    return network.nowMs - startMs;
  }

  private startMachine(address: string, count: number): Process[] {
    const names = Array.from({ length: count }, (_, index) => `${address}-${index}`);
    const provided = [undefined, ...names].map((program, index) => {
      return { service: "api", id: `api-${index}`, port: 8000 + index, program };
    });
    const host = this.network.createHost({ address, name: address });
    const { clock, logger, timers } = host;
    const probe = () => Promise.reject(new Error("no instance has a check"));
    const state = { tags: {}, sources: { ...noSources, provided } };
    const instances = new OwnInstances(state, { clock, logger, timers, protocolVersion: 5, probe });
    const serf = new Serf({ nodeName: address, tags: instances.buildInitialTags(address) }, host, () => undefined);
    instances.start(serf, new Catalog(serf, host));
    const programs = names.map((name, index) => {
      const host = this.network.createHost({ address, port: 9000 + index, name });
      return { host, serf: new Serf({ nodeName: name, tags: { [programTag]: "" } }, host, () => undefined) };
    });
    const all = [{ host, serf }, ...programs];
    for (const one of all) one.serf.start();
    return all;
  }

  /** Fills the member list without the messages of joins, which would take most of the time. */
  private introduce(serf: Serf): void {
    const table = serf.memberlist.inspect().table as MemberTable;
    const all = new Map(this.machines.flat().map((one) => [one.serf.options.nodeName, one]));
    for (const other of all.values()) {
      if (other.serf === serf) continue;
      const member = other.serf.memberlist.localMember;
      table.insert(member, member.incarnation, "alive", 0);
      serf.membership.memberJoined(member);
    }
    serf.joining.recordExchange();
    serf.membership.onChange((name) => {
      if (serf.member(name)?.status === "failed" && !all.get(name)!.host.isCrashed) this.falseFailures.add(name);
    });
  }
}
