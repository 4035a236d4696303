import { type Endpoint, formatEndpoint } from "../../base/address.ts";
import { messageOf } from "../../base/errors.ts";
import type { Host, Timer } from "../../base/host.ts";
import { RateLimitedLog } from "../../base/limits/rate-limited-log.ts";
import {
  type Candidate,
  type Choice,
  chooseAddress,
  isAnyAddress,
  isLinkLocal,
  isLoopback,
  isStable,
  listCandidates,
  locate,
  type Machine,
  type Situation,
} from "./advertised-address.ts";
import { readMachine } from "./machine-addresses.ts";
import type { AddressSource, MovableNode } from "./movable-node.ts";
import { type PathTest, ReturnPath, testByConnection } from "./return-path.ts";

/** Node has no event for a changed address. This is less than members need to mark a node as failed. */
const lookEveryMs = 2_000;
const rememberedMax = 8;
/** An address that came within this time before the loss of another one was meant to replace it. */
const renumberingMs = 5 * 60_000;

const explanations: Partial<Record<Choice["reason"], string>> = {
  route: ", which leads to the members. To set the address yourself, use -advertise",
  listed: ", at which the members know it",
};

export interface AddressWatchDeps extends Pick<Host, "clock" | "logger" | "timers"> {
  /** Where the sockets listen. "::" includes all IPv4 addresses. */
  listening(): Endpoint;
  /** Listens on another address, with the same port. */
  rebind(address: string): Promise<void>;
  readonly readMachine?: () => Machine;
  readonly testPath?: PathTest;
}

/** Keeps the address that a node advertises true while the addresses of its machine come and go. */
export class AddressWatch {
  private readonly node: MovableNode;
  private readonly source: AddressSource;
  private readonly deps: AddressWatchDeps;
  private readonly limitedLog: RateLimitedLog;
  /** The address that the node has chosen. */
  private own: Candidate | undefined;
  /** The local addresses of the latest connections to other machines. */
  private sources: readonly string[] = [];
  /** Their other ends, one for each machine. The latest is the last. */
  private peers: readonly Endpoint[] = [];
  /** The test of an own address at which nothing arrives. */
  private path: ReturnPath | undefined;
  /** The address that the node has left for that reason. It returns there when it works. */
  private failed: Candidate | undefined;
  /** The addresses of the machine when it last had that of the node, with the times at which they came. */
  private addresses: ReadonlyMap<string, number> | undefined;
  /** Another machine has connected to the address of the node. */
  private hasAccepted = false;
  private lostAtMs: number | undefined;
  /** The addresses that this process has announced to members before. */
  private givenUp: readonly string[] = [];
  private timer: Timer | undefined;

  constructor(node: MovableNode, source: AddressSource, deps: AddressWatchDeps) {
    this.node = node;
    this.source = source;
    this.deps = deps;
    this.limitedLog = RateLimitedLog.perMinute(deps, 16);
  }

  start(): void {
    const listening = this.deps.listening();
    const { address, port } = this.node.localMember;
    const isEverywhere = isAnyAddress(listening.address);
    if (isEverywhere && this.source.isConfigured) return;
    if (isEverywhere && isLoopback(address))
      this.warn(`This machine has no address that others can reach. Waiting for one, and using ${address} until then`);
    if (!isEverywhere && address !== listening.address && port === listening.port && this.isOwn(address))
      this.warn(`This node advertises ${address}, but listens only on ${listening.address}. Change its bind address`);
    if (!isLoopback(listening.address)) this.lookRegularly();
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }

  /**
   * Returns why this node must not talk to `remote`: another machine would get a loopback address for it.
   * `localAddress` is this machine's end of the stream.
   */
  screen(remote: Endpoint, direction: "incoming" | "outgoing", localAddress?: string): string | undefined {
    if (isLoopback(remote.address)) return undefined;
    if (localAddress !== undefined && localAddress !== remote.address) this.recordStream(direction, localAddress);
    if (direction === "outgoing" && localAddress !== remote.address)
      this.peers = [...this.peers.filter(({ address }) => address !== remote.address), remote].slice(-rememberedMax);
    const { node, source } = this;
    const isFree = !source.isConfigured && isAnyAddress(this.deps.listening().address);
    // The network that carries this stream may be younger than the last look.
    if (isFree && (node.membership.size === 1 || isLoopback(node.localMember.address))) this.look(true);
    const { address } = node.localMember;
    if (!isLoopback(address) || this.isOwn(remote.address)) return undefined;
    const advice = `Set its ${source.isConfigured ? "advertised" : "bind"} address to one that they can reach`;
    const problem = `this node advertises ${address}, which other machines cannot reach. ${advice}`;
    if (direction === "outgoing") return problem;
    this.warn(`Another machine has connected, but ${problem}`);
    // Connections to a port that a container publishes on its host's loopback come from the gateway.
    return source.isConfigured ? undefined : problem;
  }

  private recordStream(direction: "incoming" | "outgoing", localAddress: string): void {
    if (direction === "outgoing") this.sources = [...this.sources, localAddress].slice(-rememberedMax);
    else if (localAddress === this.node.localMember.address) this.hasAccepted = true;
  }

  private lookRegularly(): void {
    this.timer = this.deps.timers.after(lookEveryMs, () => this.lookRegularly());
    this.look();
  }

  /** If it is urgent, the node does not wait for a lost address. */
  private look(isUrgent = false): void {
    const machine = this.readMachine();
    if (machine === undefined) return;
    const { address } = this.deps.listening();
    if (isAnyAddress(address)) this.followMachine(address, machine, isUrgent);
    else this.followInterface(address, machine);
  }

  private followMachine(listensOn: string, machine: Machine, isUrgent: boolean): void {
    const { localMember, membership } = this.node;
    const { address: current } = localMember;
    const loss = this.recordAddresses(current, machine);
    this.failed &&= successorOf(this.failed, machine);
    const isUnreached = this.testPath(current);
    const { address, reason } = chooseAddress(machine, {
      listensOn,
      current,
      own: this.own,
      sources: this.sources,
      isMember: membership.size > 1,
      isUnreached,
      listed: this.listedAddress(),
      loss: isUrgent ? undefined : loss,
    });
    const place = locate(address, machine.interfaces);
    // A node that has lost its address returns to it when it can.
    const isByChoice =
      reason === "route" || reason === "listed" || (reason === "best" && address !== current && loss === undefined);
    // The previous process may have left the same address.
    if (address !== current && (reason === "listed" || (isUnreached && reason === "route"))) this.failed ??= this.own;
    if (isByChoice && place !== undefined && isStable(place, machine)) this.own = place;
    if (reason === "wait") this.warnOfLoss(current, "Waiting for an address");
    else if (address !== current) this.move(address, explanations[reason]);
  }

  /** Returns true if nothing arrives at `current`. Makes a failed address the node's own again when it works. */
  private testPath(current: string): boolean {
    const { failed, peers } = this;
    const isSilent = this.node.reach.isUnanswered && !this.hasAccepted;
    // If the connections come from `current`, no other address leads to the members.
    const isDoubtful = isSilent && this.sources.some((source) => source !== current);
    const address = failed?.address ?? (isDoubtful ? current : undefined);
    const silent = failed && this.path?.silent;
    if (address !== this.path?.address) this.path = undefined;
    if (address === undefined || peers.length === 0) return false;
    this.path ??= new ReturnPath(address, this.deps.testPath ?? testByConnection, this.deps.clock, silent);
    this.path.refresh(failed ? peers : peers.slice(-1), () => this.timer && this.look());
    if (failed === undefined) return this.path.works === false;
    if (this.path.works) [this.own, this.failed] = [failed, undefined];
    return false;
  }

  private followInterface(current: string, machine: Machine): void {
    const { interfaceName: home, isConfigured } = this.source;
    const loss = this.recordAddresses(current, machine);
    if (loss === undefined && current === this.own?.address) return;
    if (home === undefined) {
      this.warnOfLoss(current, "If it has changed, restart this node with the new bind address");
      return;
    }
    const interfaces = { [home]: machine.interfaces[home] };
    const own = this.own ?? { address: current, family: "IPv4", internal: false, interfaceName: home };
    const situation = { listensOn: "::", current, own, isMember: true, loss };
    const { address, reason } = chooseAddress({ ...machine, interfaces, defaultInterface: home }, situation);
    if (reason === "wait") this.warnOfLoss(current, `Waiting for an address on ${home}`);
    else if (address !== current)
      this.deps.rebind(address).then(
        () => isConfigured || this.move(address),
        (error: unknown) => this.warnOfLoss(current, messageOf(error)),
      );
  }

  /** Returns undefined if the machine has the address `current`. */
  private recordAddresses(current: string, { interfaces }: Machine): Situation["loss"] {
    const nowMs = this.deps.clock.monotonicMs();
    const place = locate(current, interfaces);
    if (place === undefined) {
      this.lostAtMs ??= nowMs;
      const agoMs = nowMs - this.lostAtMs;
      const before = [...(this.addresses ?? [])].filter(([, cameMs]) => nowMs - agoMs - cameMs >= renumberingMs);
      return { agoMs, before: before.map(([address]) => address) };
    }
    if (!isLoopback(current)) this.own ??= place;
    this.lostAtMs = undefined;
    const known = this.addresses;
    const cameMs = (address: string) =>
      known === undefined ? Number.NEGATIVE_INFINITY : (known.get(address) ?? nowMs);
    this.addresses = new Map(listCandidates(interfaces).map(({ address }) => [address, cameMs(address)]));
    return undefined;
  }

  /** The address of a living member with this node's name and port, unless this process has advertised it. */
  private listedAddress(): string | undefined {
    const { localMember, memberlist } = this.node;
    const { holder } = memberlist.names.own;
    if (holder === undefined || holder.state === "dead" || holder.port !== localMember.port) return undefined;
    return this.givenUp.includes(holder.address) ? undefined : holder.address;
  }

  private move(address: string, explanation = ""): void {
    const from = this.node.localMember;
    const to = { address, port: from.port };
    const change = `from ${formatEndpoint(from)} to ${formatEndpoint(to)}`;
    this.deps.logger.log("INFO", `serf: The address of this node has changed ${change}${explanation}`);
    if (this.node.membership.size > 1) this.givenUp = [...this.givenUp, from.address].slice(-rememberedMax);
    this.lostAtMs = undefined;
    this.hasAccepted = false;
    this.node.move(to);
  }

  /** In doubt, an address counts as this machine's. */
  private isOwn(address: string): boolean {
    const machine = this.readMachine();
    return machine === undefined || locate(address, machine.interfaces) !== undefined;
  }

  private readMachine(): Machine | undefined {
    try {
      return (this.deps.readMachine ?? readMachine)();
    } catch {
      return undefined;
    }
  }

  private warnOfLoss(address: string, next: string): void {
    this.warn(`No connected interface has this node's address ${address}. ${next}`);
  }

  private warn(line: string): void {
    this.limitedLog.log("WARN", line, `serf: ${line}`);
  }
}

/** The address itself, or the stable one that has replaced it on its interface. */
function successorOf(former: Candidate, machine: Machine): Candidate {
  if (locate(former.address, machine.interfaces) !== undefined) return former;
  const isSuccessor = (one: Candidate) =>
    one.interfaceName === former.interfaceName &&
    one.family === former.family &&
    !isLinkLocal(one.address) &&
    isStable(one, machine, former);
  return listCandidates(machine.interfaces).find(isSuccessor) ?? former;
}
