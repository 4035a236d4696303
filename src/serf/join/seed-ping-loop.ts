import { type Endpoint, formatEndpoint, isSameEndpoint } from "../../base/address.ts";
import type { Host } from "../../base/host.ts";
import { Ticker } from "../../base/limits/ticker.ts";
import { shuffle } from "../../memberlist/members/random-choice.ts";
import { lookUpJoinAddress, seedPortOf } from "../../memberlist/sync/join-lookup.ts";
import { hasKeyOrLabel } from "./seed-ping-rule.ts";
import type { SeedsDeps } from "./seeds.ts";

const turnMs = 1_000;
/**
 * The average number of members that send a seed ping in a turn. The chance that none does within 2.5 turns is 1 in
 * 270,000.
 */
const sendersMax = 5;
/** One seed address can resolve to many endpoints. At most this many get a seed ping over a stream in a turn. */
const streamsMax = 3;
/** How long the output of a seed command is reused. The command may call a cloud's API, so it cannot run each turn. */
const outputAgeMsMax = 5 * 60_000;

/**
 * Brings restarted seeds back. The only seed of a cluster knows no member after its start. So a few members ping the
 * seeds each second, and a seed that is alone joins the senders: see `shouldJoinSender`. Even seeds listed as alive get
 * pings, because a restart can be faster than the detection of a failure.
 *
 * A ping is cheap. The seed begins the join, because a member would need a push/pull to see whether the seed is alone.
 *
 * A node of another cluster could answer a ping that does not name its target. So unless the cluster has a key or a
 * label, such pings come only from seeds, and from members without a live seed. Other members put the name of the last
 * member at that address into the ping.
 */
export class SeedPingLoop {
  private readonly deps: SeedsDeps;
  private readonly host: Host;
  private readonly ticker: Ticker;
  /** The results of the last lookups, by address. */
  private endpointsByAddress = new Map<string, readonly Endpoint[]>();

  constructor(deps: SeedsDeps, host: Host) {
    this.deps = deps;
    this.host = host;
    const { random, timers } = host;
    this.ticker = new Ticker({ timers, random, intervalMs: () => turnMs, handleTick: () => this.handleTurn() });
  }

  /** Replaces the seed addresses. An empty list stops the pings. */
  setSeeds(addresses: readonly string[]): void {
    this.endpointsByAddress = new Map(addresses.map((address) => [address, []]));
    if (addresses.length > 0) this.ticker.start();
    else this.ticker.stop();
  }

  private handleTurn(): void {
    const memberlist = this.deps.memberlist();
    const { random } = this.host;
    if (random.below(memberlist.aliveCount) >= sendersMax) return;
    // `members` includes suspected members. A suspected seed may only be slow, so it gets a UDP ping like a live one,
    // and no TCP connection.
    const byPlace = new Map(memberlist.members().map((member) => [formatEndpoint(member), member]));
    const find = (endpoint: Endpoint) => byPlace.get(formatEndpoint(endpoint));
    const addresses = [...this.endpointsByAddress.keys()];
    // Pinging one live seed is enough, because a restarted seed finds the other seeds by itself.
    const chosen = addresses[random.below(addresses.length)];
    for (const address of addresses)
      this.withEndpoints(address, find, (endpoints) => {
        const others = endpoints.filter((endpoint) => !isSameEndpoint(endpoint, memberlist.localMember));
        shuffle(others, random);
        const missing = others.filter((endpoint) => find(endpoint) === undefined);
        for (const endpoint of missing.slice(0, streamsMax)) this.pingMissing(endpoint, find);
        const member = address === chosen ? others.map(find).find((one) => one !== undefined) : undefined;
        if (member !== undefined) memberlist.joiner.seedPings.pingMember(member);
      });
  }

  /**
   * Pings a seed endpoint at which no member is alive. A ping without a node name makes any lone node at that address
   * join, even a node that is meant for another cluster. So the name is left out only if the cluster has a key or
   * label, no seed is alive, or this node is a seed itself. Otherwise the ping names the last member at that address.
   * `LeftSeeds` can require a name in the last two cases too.
   */
  private pingMissing(endpoint: Endpoint, find: (endpoint: Endpoint) => unknown): void {
    const memberlist = this.deps.memberlist();
    const { seedPings } = memberlist.joiner;
    const seeds = [...this.endpointsByAddress.values()].flat();
    if (
      hasKeyOrLabel(memberlist) ||
      !seeds.some(find) ||
      seeds.some((seed) => isSameEndpoint(seed, memberlist.localMember))
    ) {
      seedPings.pingAddress(endpoint, this.deps.leftSeeds.requiredName(formatEndpoint(endpoint)));
      return;
    }
    const former = this.deps.membership.members().findLast((member) => isSameEndpoint(member, endpoint));
    if (former !== undefined) seedPings.pingAddress(endpoint, former.name);
  }

  /**
   * Calls `use` with the endpoints of a seed address. The last lookup is reused only if all its endpoints are members.
   * Otherwise an endpoint may belong to another cluster by now.
   */
  private withEndpoints(
    address: string,
    find: (endpoint: Endpoint) => unknown,
    use: (found: readonly Endpoint[]) => void,
  ): void {
    const { endpointsByAddress: found } = this;
    const known = found.get(address) ?? [];
    if (known.length > 0 && known.every(find)) {
      use(known);
      return;
    }
    const { resolver, transport } = this.host;
    lookUpJoinAddress(address, { defaultPort: seedPortOf(transport), resolver, outputAgeMsMax }, (result) => {
      if (found !== this.endpointsByAddress || "problem" in result) return;
      found.set(address, result.endpoints);
      use(result.endpoints);
    });
  }
}
