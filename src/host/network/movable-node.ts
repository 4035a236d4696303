/** The parts of a node that `AddressWatch` needs. */

import type { Endpoint } from "../../base/address.ts";

export interface MovableNode {
  readonly localMember: Endpoint;
  readonly membership: { readonly size: number };
  readonly reach: { readonly isUnanswered: boolean };
  readonly memberlist: {
    readonly names: { readonly own: { readonly holder: (Endpoint & { readonly state: string }) | undefined } };
  };
  move(to: Endpoint): void;
}

/** Where a node's addresses come from. */
export interface AddressSource {
  /** True if the operator has set the advertised address. That address then never changes. */
  readonly isConfigured: boolean;
  /** The node has taken its bind address from this interface. */
  readonly interfaceName?: string | undefined;
}
