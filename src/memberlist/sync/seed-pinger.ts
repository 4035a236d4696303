import type { Endpoint } from "../../base/address.ts";
import type { Ping } from "../../wire/messages.ts";
import { checkHost } from "../crash/host-check.ts";
import type { Deps } from "../deps.ts";
import type { Member } from "../members/member.ts";
import { encodePing } from "../probe/pings.ts";
import type { StreamConversation } from "./stream-client.ts";

/** The sequence number of seed pings. No probe uses it, so their acks are ignored. */
const unusedSequence = 0;

/** Sends "seed pings", which only announce this node's address, in case the receiver restarted and knows no member. */
export class SeedPinger {
  private readonly deps: Deps;
  private readonly running = new Set<StreamConversation>();

  constructor(deps: Deps) {
    this.deps = deps;
  }

  /** Sends one ping packet, which only a node with the member's name accepts. */
  pingMember(member: Member): void {
    this.deps.packets.send(member, member.name, [encodePing(this.deps, unusedSequence, member.name)]);
  }

  /** Pings over TCP, which passes load balancers and firewalls that block UDP. Without a name, any node answers. */
  pingAddress(to: Endpoint, name = ""): void {
    const stream = checkHost(this.deps, { ...to, name }, () => this.running.delete(stream));
    this.running.add(stream);
  }

  stop(): void {
    for (const stream of this.running) stream.abandon();
    this.running.clear();
  }
}

/** Reports a received ping to the layer above, if the sender is another node with an address that can be joined. */
export function reportPing({ allowed, delegates, options }: Deps, ping: Ping): void {
  const { node, sourceAddress: address, sourceNode: name, sourcePort: port } = ping;
  if (delegates.pinged === undefined || address === "" || port === 0 || name === options.nodeName) return;
  if (allowed.allows(address)) delegates.pinged({ name, address, port }, node !== "");
}
