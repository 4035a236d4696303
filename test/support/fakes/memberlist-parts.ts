import { emptyBytes } from "../../../src/base/bytes.ts";
import type { Delegates } from "../../../src/memberlist/delegates.ts";
import { createDeps } from "../../../src/memberlist/deps.ts";
import type { Broadcast } from "../../../src/memberlist/gossip/broadcast-queue.ts";
import { Directory } from "../../../src/memberlist/members/directory.ts";
import { createMembership } from "../../../src/memberlist/members/guarded-membership.ts";
import type { Member } from "../../../src/memberlist/members/member.ts";
import { NameClaims } from "../../../src/memberlist/members/name-claims.ts";
import { type MemberlistOptions, resolveMemberlistOptions } from "../../../src/memberlist/options.ts";
import { SimulatedNetwork } from "../../../src/simulator/index.ts";
import { decodeMessage } from "../../../src/wire/codecs.ts";
import type { Alive } from "../../../src/wire/messages.ts";
import { serfVersions } from "./members.ts";

/** A member at an address where no host is. */
export function memberAt(name: string, changes: Partial<Member> = {}): Member {
  const member = { name, address: "10.0.0.2", port: 7946, meta: emptyBytes, incarnation: 1, versions: serfVersions };
  return { ...member, state: "alive", ...changes };
}

export function aliveOf({ name, state: _, ...member }: Member): Alive {
  return { kind: "alive", node: name, ...member };
}

/** "dead a 3" */
function describe(bytes: Uint8Array): string {
  const message = decodeMessage(bytes) as Partial<Alive>;
  return [message.kind, message.node, message.incarnation].filter((part) => part !== undefined).join(" ");
}

/**
 * The member list of the node "self" at 10.0.0.1, without probes, gossip and push/pulls. It records what the node would
 * send. The machine 10.0.0.3 is up, and no process listens at its port 7946.
 */
export function createMemberParts(options: Partial<MemberlistOptions> = {}, given: Delegates = {}) {
  const network = new SimulatedNetwork({ seed: 1 });
  const host = network.createHost({ address: "10.0.0.1", port: 7946 });
  network.createHost({ address: "10.0.0.3", port: 1 });
  // The clock must not begin at 0, where a sum of two times equals their difference.
  network.run(100_000);
  const told: string[] = [];
  const tell = (what: string) => (member: Member) => void told.push(`${what} ${member.name}`);
  const delegates = {
    members: { memberJoined: tell("joined"), memberLeft: tell("left"), memberUpdated: tell("updated") },
    conflict: { nameConflict: (_: Member, other: Member) => void told.push(`conflict ${other.address}`) },
    ...given,
  };
  const deps = createDeps(resolveMemberlistOptions({ nodeName: "self", ...options }), host, delegates, new Directory());
  const queued: Broadcast[] = [];
  const sent: string[] = [];
  deps.broadcasts.queue = (broadcast) => void queued.push(broadcast);
  deps.packets.send = (to, _, messages) => void sent.push(`${to.address}: ${messages.map(describe).join(", ")}`);
  const membership = createMembership(deps, (holder, claimant) => names.receiveConflict(holder, claimant));
  /** When the node has tried a push/pull, and whether there is a member for one. */
  const exchanges = { atMs: [] as number[], hasPeer: true };
  const exchangeState = () => exchanges.atMs.push(network.nowMs) > 0 && exchanges.hasPeer;
  const names = new NameClaims({ ...deps, membership, exchangeState });
  membership.announceSelf();
  queued.length = 0;
  told.length = 0;
  return {
    ...{ network, host, deps, membership, names, exchanges, queued, sent, told },
    add: (name: string, changes: Partial<Member> = {}) => membership.receiveAlive(aliveOf(memberAt(name, changes))),
    /** A member leaves if it is the sender. */
    end: (node: string, from = "other", incarnation = 1) =>
      membership.receiveDead({ kind: "dead", node, from, incarnation }),
    suspect: (node: string, incarnation = 1) =>
      membership.receiveSuspect({ kind: "suspect", node, from: "other", incarnation }),
    /** Returns and forgets the updates that wait for gossip. */
    gossip: () => queued.splice(0).map(({ message }) => describe(message)),
    log: () => host.logger.lines.map(({ level, message }) => `${level} ${message.replace("memberlist: ", "")}`),
  };
}
