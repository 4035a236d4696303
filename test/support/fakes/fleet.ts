/**
 * Machines with the service "shop", without sockets or time. They use the real rules of releases, the real format of
 * lists, and the real choice of a pool's servers.
 */

import { resolveOptions } from "../../../src/base/options/options.ts";
import { poolOptions, selectServers } from "../../../src/plugins/balancer/pool-model.ts";
import { decodeList, encodeList } from "../../../src/services/instance-list.ts";
import { instancesOf } from "../../../src/services/instances.ts";
import { withDeploys } from "../../../src/services/own/deployed.ts";
import { findDueRelease } from "../../../src/services/releases/catch-up-turn.ts";
import { createRelease, noteBeforeDeploy } from "../../../src/services/releases/next-release.ts";
import { announceReleases, releaseAfterSuccess, releaseAtStart } from "../../../src/services/releases/own-releases.ts";
import { ReleaseIndex } from "../../../src/services/releases/release-index.ts";

const service = "shop";
const record = { service, version: "", isInDoubt: false, handler: "deploy", port: 80, isConfigured: true };

export class Machine {
  name: string;
  /** The version in the configuration, and the code on the disk. */
  declared: string | undefined;
  code: string | undefined;
  region = "eu";
  policy = { follows: true, catchUp: ["deploy"] };
  isUp = true;
  /** Only machines on the same side reach each other. */
  side = 0;
  isBroken = false;
  verdict = "up";
  maintenance: string | undefined;
  record;
  /** The versions for which the machine has started its script by itself. */
  caughtUp: string[] = [];
  index = new ReleaseIndex();
  known = new Map();

  constructor(name: string, version: string | undefined) {
    this.name = name;
    this.declared = this.code = version;
  }

  get list() {
    const { declared: version, maintenance, verdict } = this;
    const records = this.record ? [this.record] : [];
    const own = { service, id: service, port: 80, verdict, maintenance, tags: version ? { version } : {} };
    const instances = withDeploys([own], records, new Set());
    const releases = announceReleases(instances, records, this.policy, () => false);
    return decodeList(encodeList({ instances, releases })).value;
  }

  /** Returns whether the script succeeds. */
  runScript(version: string, note): boolean {
    const overrides = [this.declared ?? ""];
    const former = this.record?.version ?? this.declared ?? "";
    const shown = this.list.instances[0].tags.version;
    const begun = { ...record, ...this.record, overrides, version: former, isInDoubt: true };
    this.record = { ...begun, ...releaseAtStart(version, note, (one) => one === shown) };
    if (this.isBroken) return false;
    this.code = version;
    this.saveSuccess(version, note);
    return true;
  }

  saveSuccess(version: string, note): void {
    const overrides = [this.declared ?? ""];
    this.record = { ...record, overrides, version, ...releaseAfterSuccess(version, note, this.record) };
  }
}

export class Fleet {
  readonly machines = new Map<string, Machine>();
  private runs = 0;

  constructor(names: string, version = "1") {
    for (const name of names) this.add(name, version);
  }

  get(name: string): Machine {
    return this.machines.get(name)!;
  }

  add(name: string, version: string | undefined, changes: Partial<Machine> = {}): void {
    this.machines.set(name, new Machine(name, version));
    this.change(name, changes);
  }

  change(names: string, changes: Partial<Machine>): void {
    for (const name of names) Object.assign(this.get(name), changes);
    this.gossip();
  }

  stop(names: string): void {
    this.change(names, { isUp: false });
  }

  /** A restarted agent knows nothing of the machines that it does not reach. */
  boot(names: string): void {
    for (const name of names) Object.assign(this.get(name), { index: new ReleaseIndex(), known: new Map() });
    this.change(names, { isUp: true });
  }

  reachedBy(name: string): Machine[] {
    return [...this.machines.values()].filter(({ isUp, side }) => isUp && side === this.get(name).side);
  }

  /** The members as the catalog of `viewer` describes them. */
  viewOf(viewer: string) {
    const { index, known } = this.get(viewer);
    return [...known.values()].map((member) => index.mark(member));
  }

  /** Without `nodes`, the deploy is for the whole service. Returns its release, or whether it has succeeded. */
  deploy(version: string, { from = "a", nodes = "", isRollback = false, hasNote = true } = {}) {
    const members = this.viewOf(from);
    const targets = this.reachedBy(from).filter(({ name }) => nodes === "" || nodes.includes(name));
    const planned = {
      service,
      version,
      isWhole: nodes === "" || isRollback,
      targets: targets.map(({ name }) => name),
      members,
    };
    const note = hasNote ? noteBeforeDeploy(planned) : undefined;
    const former = new Map(targets.map((one) => [one.name, one.record?.version ?? one.declared ?? ""]));
    const has = (one: Machine) => one.list.instances[0].tags.version === version;
    const skipped = targets.filter(has);
    const isOk = targets.every((one) => has(one) || one.runScript(version, note));
    const run = { id: `r${this.runs++}`, handler: "deploy", timeoutMs: 0, healthTimeoutMs: 1, isRollback };
    const release = isOk && hasNote ? createRelease(planned, run, former) : undefined;
    if (hasNote)
      for (const one of release ? targets : skipped)
        one.saveSuccess(version, release ? { release, isPinned: false } : note);
    this.gossip();
    return release ?? isOk;
  }

  /** Gives each machine its turn to catch up. */
  wait(times = { behindForMs: Infinity, sinceStartMs: Infinity }): void {
    for (const one of [...this.machines.values()].filter(({ isUp }) => isUp)) {
      const release = findDueRelease(one.index.mark(one.known.get(one.name)), service, one.index, times);
      if (release === undefined) continue;
      one.caughtUp.push(release.version);
      this.deploy(release.version, { from: one.name, nodes: one.name });
    }
  }

  /** Returns the machines in the pool of a balancer on `viewer`. */
  poolOf(viewer: string, region = ""): Machine[] {
    const pool = { ...resolveOptions(poolOptions, {}), name: service, service, tag: region && `region=${region}` };
    return selectServers(this.viewOf(viewer), pool).servers.map(({ name }) => this.get(name));
  }

  /** Returns a text such as "a=2 b=2": who gets requests, and with which code. */
  served(viewer = "a", region = ""): string {
    return this.poolOf(viewer, region)
      .map(({ code, name }) => `${name}=${code}`)
      .join(" ");
  }

  behind(name: string, viewer = "a") {
    const member = this.viewOf(viewer).find((one) => one.name === name);
    return instancesOf(member, service)[0]!.behind;
  }

  private gossip(): void {
    const lists = new Map([...this.machines].map(([name, one]) => [name, one.list]));
    for (const { index, isUp, known, name: viewer } of this.machines.values()) {
      const reached = isUp ? this.reachedBy(viewer) : [];
      for (const [name, member] of known) known.set(name, { ...member, status: "failed" });
      for (const { name, region } of reached) {
        const { instances, releases } = lists.get(name);
        const address = `10.0.0.${name.charCodeAt(0)}`;
        const release = releases.get(service);
        known.set(name, { name, address, status: "alive", tags: { region }, instances, releases, release });
      }
      for (const [name, one] of known) index.update(name, { listed: one, inPools: one, releases: one.releases });
    }
  }
}
