import { networkInterfaces } from "node:os";
import { type Endpoint, formatEndpoint } from "../base/address.ts";
import { messageOf } from "../base/errors.ts";
import type { Host, Timer } from "../base/host.ts";
import { RateLimitedLog } from "../base/rate-limited-log.ts";
import { chooseNextAddress, type Interfaces, interfaceOf, isAnyAddress, isLoopback } from "./advertised-address.ts";
import { system } from "./system.ts";

/** Node has no event for a changed address. This is less than members need to mark a node as failed. */
const lookEveryMs = 2_000;

/** The node whose address is watched. */
export interface MovableNode {
  readonly localMember: Endpoint;
  readonly membership: { readonly size: number };
  move(to: Endpoint): void;
}

/** Where a node's addresses come from. */
export interface AddressSource {
  /** The operator has set the advertised address. It never changes. */
  readonly isConfigured: boolean;
  /** The node has taken its bind address from this interface. */
  readonly interfaceName?: string | undefined;
}

export interface AddressWatchDeps extends Pick<Host, "clock" | "logger" | "timers"> {
  /** Where the sockets listen. "::" includes all IPv4 addresses. */
  listening(): Endpoint;
  /** Listens on another address, with the same port. */
  rebind(address: string): Promise<void>;
  readonly interfaces?: () => Interfaces;
  readonly defaultInterface?: () => string | undefined;
}

/** Keeps the address that a node advertises true while the addresses of its machine come and go. */
export class AddressWatch {
  private readonly node: MovableNode;
  private readonly source: AddressSource;
  private readonly deps: AddressWatchDeps;
  private readonly limitedLog: RateLimitedLog;
  /** The interface that the node has chosen. */
  private home: string | undefined;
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
  }

  /** Returns why this node must not talk to `remote`: another machine would get a loopback address for it. */
  screen(remote: Endpoint, direction: "incoming" | "outgoing"): string | undefined {
    if (isLoopback(remote.address)) return undefined;
    const { node, source } = this;
    const isFree = !source.isConfigured && isAnyAddress(this.deps.listening().address);
    // The network that carries this stream may be younger than the last look.
    if (isFree && (node.membership.size === 1 || isLoopback(node.localMember.address))) this.look();
    const { address } = node.localMember;
    if (!isLoopback(address) || this.isOwn(remote.address)) return undefined;
    const advice = `Set its ${source.isConfigured ? "advertised" : "bind"} address to one that they can reach`;
    const problem = `this node advertises ${address}, which other machines cannot reach. ${advice}`;
    if (direction === "outgoing") return problem;
    this.warn(`Another machine has connected, but ${problem}`);
    // Connections to a port that a container publishes on its host's loopback come from the gateway.
    return source.isConfigured ? undefined : problem;
  }

  private lookRegularly(): void {
    this.timer = this.deps.timers.after(lookEveryMs, () => this.lookRegularly());
    this.look();
  }

  private look(): void {
    const interfaces = this.readInterfaces();
    if (interfaces === undefined) return;
    const { address } = this.deps.listening();
    if (isAnyAddress(address)) this.followMachine(address, interfaces);
    else if (interfaceOf(address, interfaces) === undefined) this.followInterface(address, interfaces);
  }

  private followMachine(listensOn: string, interfaces: Interfaces): void {
    const { address: current } = this.node.localMember;
    const isAlone = this.node.membership.size === 1;
    const place = interfaceOf(current, interfaces);
    const home = this.home ?? place;
    const { defaultInterface = system.defaultInterface } = this.deps;
    const next = chooseNextAddress({ listensOn, current, home, isAlone }, interfaces, defaultInterface);
    // A node that has lost its address returns to that interface when it can.
    const isByChoice = next !== undefined && next !== current && place !== undefined;
    this.home = isByChoice ? interfaceOf(next, interfaces) : home;
    if (next === undefined) this.warnOfLoss(current, "Waiting for an address");
    else if (next !== current) this.move(next);
  }

  private followInterface(current: string, interfaces: Interfaces): void {
    const { interfaceName: home, isConfigured } = this.source;
    if (home === undefined) {
      this.warnOfLoss(current, "If it has changed, restart this node with the new bind address");
      return;
    }
    const state = { listensOn: "::", current, home, isAlone: false };
    const next = chooseNextAddress(state, { [home]: interfaces[home] }, () => home);
    if (next === undefined) this.warnOfLoss(current, `Waiting for an address on ${home}`);
    else
      this.deps.rebind(next).then(
        () => isConfigured || this.move(next),
        (error: unknown) => this.warnOfLoss(current, messageOf(error)),
      );
  }

  private move(address: string): void {
    const from = this.node.localMember;
    const to = { address, port: from.port };
    const change = `from ${formatEndpoint(from)} to ${formatEndpoint(to)}`;
    this.deps.logger.log("INFO", `serf: The address of this node has changed ${change}`);
    this.node.move(to);
  }

  /** In doubt, an address counts as this machine's. */
  private isOwn(address: string): boolean {
    const interfaces = this.readInterfaces();
    return interfaces === undefined || interfaceOf(address, interfaces) !== undefined;
  }

  /** Undefined if the process is out of open files, or in a sandbox that hides the interfaces. */
  private readInterfaces(): Interfaces | undefined {
    try {
      return (this.deps.interfaces ?? networkInterfaces)();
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
