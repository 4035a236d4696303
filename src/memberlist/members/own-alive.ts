import type { Endpoint } from "../../base/address.ts";
import { emptyBytes } from "../../base/bytes.ts";
import { assert } from "../../base/errors.ts";
import { type AddressForm, type Alive, addressFormOf } from "../../wire/messages.ts";
import { createVersionVector } from "../../wire/versions.ts";
import type { Deps } from "../deps.ts";

/** The length limit of a node's meta in HashiCorp's memberlist. */
export const metaBytesMax = 512;

/**
 * Returns an alive message about this node, with its current meta and address. An IPv4 address is encoded in 4 or 16
 * bytes, as in `known`: see `AddressForm`.
 */
export function createOwnAlive(deps: Deps, incarnation: number, known: Endpoint & AddressForm): Alive {
  const { delegates, options } = deps;
  const meta = delegates.userData?.nodeMeta(metaBytesMax) ?? emptyBytes;
  assert(meta.length <= metaBytesMax, `node meta has ${meta.length} bytes, more than ${metaBytesMax}`);
  const { delegateProtocolMin: min, delegateProtocolMax: max, delegateProtocolCurrent: current } = options;
  const versions = createVersionVector(options.protocolVersion, { min, max, current });
  const { address, port } = deps.advertised();
  return { kind: "alive", incarnation, node: options.nodeName, address, port, meta, versions, ...addressFormOf(known) };
}
