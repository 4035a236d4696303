/** Chooses and checks the address at which the agent listens for other members. */

import { canonicalIp, type Endpoint, memberPortDefault, parseEndpoint } from "../../../base/address.ts";
import {
  isAnyAddress,
  isLinkLocal,
  isLoopback,
  isPrivateAddress,
  listInterfaceAddresses,
  virtualBridgePattern,
} from "../../../host/network/advertised-address.ts";
import { SetupError } from "../progress.ts";
import type { Server } from "../server.ts";

/** Reads a `bind` or a seed. Returns undefined for a host name, and for the address that means all addresses. */
export function endpointOf(text: string): Endpoint | undefined {
  const address = canonicalIp(text);
  const endpoint = address === undefined ? parseEndpoint(text) : { address, port: memberPortDefault };
  return endpoint === undefined || isAnyAddress(endpoint.address) ? undefined : endpoint;
}

export class AddressChoice {
  private readonly server: Server;
  private readonly commandWith: (address: string) => string;

  /** `commandWith` returns the operator's command with an address in `-bind`. */
  constructor(server: Server, commandWith: (address: string) => string) {
    this.server = server;
    this.commandWith = commandWith;
  }

  /** Resolves to the source of the route to a seed on another machine, or else to the only private IPv4 address. */
  async choose(seeds: readonly Endpoint[]): Promise<string> {
    for (const seed of seeds) {
      const source = await this.server.findRouteSource(seed);
      if (source !== undefined) return source;
    }
    const choices = this.listUsable().filter((address) => isPrivateAddress(address) && !address.includes(":"));
    if (choices.length === 1) return choices[0]!;
    throw this.refusal(
      `this machine has ${choices.length === 0 ? "no private address" : "several private addresses"}.`,
    );
  }

  /** Throws if the agent could not listen at `address`, or if `seeds` would not reach it there. */
  check(address: string, seeds: readonly Endpoint[]): void {
    const own = listInterfaceAddresses(this.server.listInterfaces()).map((one) => one.address);
    if (!isLoopback(address) && !own.includes(address))
      throw this.refusal(`this machine lacks the address ${address}.`);
    const [seed] = seeds;
    if (seed === undefined) return;
    if (isLoopback(address) && !seeds.some((one) => isLoopback(one.address)))
      throw this.refusal(`the machine at ${seed.address} cannot reach an agent at ${address}.`);
    if (isPublicAddress(address) && seeds.every((one) => isPrivateAddress(one.address)))
      throw new SetupError(
        `this machine would reach the private address ${seed.address} from its public address ${address}.`,
        "Connect this machine to the private network, and repeat the command.",
        ...this.describeChoices(this.listUsable().filter(isPrivateAddress)),
      );
  }

  private refusal(problem: string): SetupError {
    const usable = this.listUsable();
    const withoutNetwork = ["Connect this machine to a network, and repeat the command."];
    return new SetupError(problem, ...(usable.length === 0 ? withoutNetwork : this.describeChoices(usable)));
  }

  private describeChoices(addresses: readonly string[]): string[] {
    const commands = addresses.map((one) => `  ${this.commandWith(one)}${isPublicAddress(one) ? "   # public" : ""}`);
    return commands.length === 0 ? [] : ["Choose the address at which the other machines reach this one:", ...commands];
  }

  /** Returns the addresses that other machines may reach. Docker's bridges have private addresses too, but are local. */
  private listUsable(): string[] {
    return listInterfaceAddresses(this.server.listInterfaces())
      .filter(
        ({ address, interfaceName }) =>
          !isLoopback(address) && !isLinkLocal(address) && !virtualBridgePattern.test(interfaceName),
      )
      .map(({ address }) => address);
  }
}

export function isPublicAddress(address: string): boolean {
  return !isLoopback(address) && !isPrivateAddress(address);
}
