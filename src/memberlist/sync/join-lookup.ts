import { canonicalIp, type Endpoint } from "../../base/address.ts";
import type { Resolver, Transport } from "../../base/host.ts";
import { parseJoinAddress } from "./join-address.ts";

/** The endpoints of a join address. */
export interface JoinTargets {
  /** The `name` of a join address `name/host`. Empty if the address has none. */
  readonly nodeName: string;
  readonly endpoints: readonly Endpoint[];
}

interface Lookup {
  readonly defaultPort: number;
  readonly resolver: Resolver;
  /** For an `exec=COMMAND` address: the maximum age of cached output to reuse. By default, the command runs again. */
  readonly outputAgeMsMax?: number;
}

/** `done` is called once, and synchronously if there is no name to look up. */
export function lookUpJoinAddress(
  text: string,
  { defaultPort, outputAgeMsMax = 0, resolver }: Lookup,
  done: (result: JoinTargets | { readonly problem: string }) => void,
): void {
  const withoutName: Parameters<Resolver["resolveService"]>[1] = (result) =>
    done("error" in result ? { problem: result.error } : { nodeName: "", endpoints: result.endpoints });
  if (resolver.resolveCommand?.(text, outputAgeMsMax, withoutName)) return;
  const parsed = parseJoinAddress(text, defaultPort);
  if ("problem" in parsed) {
    done(parsed);
    return;
  }
  if ("service" in parsed) {
    resolver.resolveService(parsed.service, withoutName);
    return;
  }
  const { host, nodeName, port } = parsed;
  const literal = canonicalIp(host);
  if (literal !== undefined) {
    done({ nodeName, endpoints: [{ address: literal, port }] });
    return;
  }
  resolver.resolve(host, (result) => {
    if ("error" in result) done({ problem: result.error });
    else done({ nodeName, endpoints: result.addresses.map((address) => ({ address, port })) });
  });
}

/** Returns the port for join addresses that have none. */
export function seedPortOf({ bound, seedPort = bound.port }: Transport): number {
  return seedPort;
}
