import { formatEndpoint } from "../../base/address.ts";
import type { Host } from "../../base/host.ts";
import { mark } from "../../base/marks.ts";
import { isSeedCommand } from "../../memberlist/sync/join-address.ts";
import { lookUpJoinAddress, seedPortOf } from "../../memberlist/sync/join-lookup.ts";
import type { SerfDeps } from "../deps.ts";
import type { LeftSeeds } from "./left-seeds.ts";

/** How long results of name lookups and joins are valid while all seeds are members. */
const resultsValidMs = 10 * 60_000;
/**
 * In each turn, `searchersPerTurn` nodes of the cluster on average try the missing seeds, so that a large cluster does
 * not flood them. Each of these nodes tries at most `triesMax` addresses.
 */
const searchersPerTurn = 3;
const triesMax = 3;

export interface SeedsDeps extends Pick<SerfDeps, "memberlist" | "membership"> {
  readonly leftSeeds: LeftSeeds;
}

/**
 * Looks for members at the seed addresses after the node has joined. So two halves of a cluster that forgot each other
 * join again, and a node that was alone for long finds its cluster, even if seeds have moved.
 *
 * A node that is not a seed stops looking once one seed is a member. A seed looks for every other seed, because only
 * seeds can notice a split in which each half has seeds.
 */
export class Seeds {
  private readonly deps: SeedsDeps;
  private readonly host: Host;
  /** The results of the last lookup: "[name/]address:port" by "address:port". */
  private found: ReadonlyMap<string, string> = new Map();
  /** Whether a member or this node itself answered at a seed address. The member list may show another address. */
  private readonly answers = new Map<string, "member" | "self">();
  private foundSinceMs = Number.NEGATIVE_INFINITY;
  private isStopped = false;

  constructor(deps: SeedsDeps, host: Host) {
    this.deps = deps;
    this.host = host;
  }

  /** Marks the results of earlier lookups and joins as outdated. Call it when the addresses have changed. */
  expire(): void {
    this.foundSinceMs = Number.NEGATIVE_INFINITY;
  }

  stop(): void {
    this.isStopped = true;
  }

  /** Joins some of the seeds that are missing, if it is this node's turn. Calls `done` once, perhaps synchronously. */
  joinMissingSeeds(addresses: readonly string[], done: () => void): void {
    const { clock, random } = this.host;
    const isOld = clock.monotonicMs() - this.foundSinceMs >= resultsValidMs;
    if (isOld) {
      this.answers.clear();
      this.foundSinceMs = clock.monotonicMs();
    }
    const { isDone, searcherCount } = this.assessSeeds();
    // A command that lists seeds is always run again. A cloud's list can lag, so that machines which start together
    // form two clusters, and only a newer list shows that.
    const mayHaveChanged = isOld || addresses.some(isSeedCommand);
    if ((isDone && !mayHaveChanged) || random.below(searcherCount) >= searchersPerTurn) done();
    else this.lookUp(addresses, () => this.joinNext(this.chooseMissing(), done));
  }

  /** Returns the seed addresses to try, whether the search is done, and how many nodes take part in the search. */
  private assessSeeds(): { readonly missing: string[]; readonly isDone: boolean; readonly searcherCount: number } {
    const others = this.listOtherAddresses();
    const self = formatEndpoint(this.deps.memberlist().localMember);
    const places = [...this.found.keys()];
    const isSelf = (place: string) => place === self || this.answers.get(place) === "self";
    const isMember = (place: string) => others.has(place) || (others.size > 0 && this.answers.get(place) === "member");
    const living = places.filter(isMember).length;
    const isSeed = places.some(isSelf);
    const missing = isSeed || living === 0 ? places.filter((place) => !isSelf(place) && !isMember(place)) : [];
    const isDone = missing.length === 0 && others.size > 0 && (isSeed || living > 0);
    return { missing, isDone, searcherCount: 1 + (isSeed ? living : others.size) };
  }

  private lookUp(addresses: readonly string[], done: () => void): void {
    const { logger, resolver, transport } = this.host;
    const found = new Map<string, string>();
    let awaited = addresses.length;
    for (const address of addresses)
      lookUpJoinAddress(address, { defaultPort: seedPortOf(transport), resolver }, (result) => {
        const level = isSeedCommand(address) ? "WARN" : "DEBUG";
        if ("problem" in result) logger.log(level, `serf: Failed to resolve ${address}: ${result.problem}`);
        else
          for (const endpoint of result.endpoints) {
            const place = formatEndpoint(endpoint);
            found.set(place, result.nodeName === "" ? place : `${result.nodeName}/${place}`);
          }
        awaited -= 1;
        if (awaited > 0) return;
        this.found = found;
        done();
      });
  }

  private chooseMissing(): string[] {
    const { missing } = this.assessSeeds();
    const drawn: string[] = [];
    while (drawn.length < triesMax && missing.length > 0)
      drawn.push(...missing.splice(this.host.random.below(missing.length), 1));
    return drawn;
  }

  private joinNext([place, ...rest]: readonly string[], done: () => void): void {
    if (place === undefined || this.isStopped) {
      done();
      return;
    }
    const given = this.found.get(place) ?? place;
    const name = given === place ? this.deps.leftSeeds.requiredName(place) : undefined;
    const address = name === undefined ? given : `${name}/${place}`;
    const known = this.listOtherAddresses().size;
    // As in a reconnect, missed events are reported, and no join intent is sent.
    this.deps.memberlist().join([address], ({ joined, reachedSelf }) => {
      mark("a member tries a missing seed");
      if (reachedSelf) this.answers.set(place, "self");
      else if (joined > 0 && !this.isAdvertised(place)) this.answers.set(place, "member");
      if (this.listOtherAddresses().size > known)
        this.host.logger.log("INFO", `serf: Joined the members behind ${address}`);
      this.joinNext(rest, done);
    });
  }

  /** Whether a member advertises this address. If so, the member list shows whether that seed is still alive. */
  private isAdvertised(place: string): boolean {
    return this.deps.membership.members().some((member) => formatEndpoint(member) === place);
  }

  /** The addresses of the other alive members. */
  private listOtherAddresses(): ReadonlySet<string> {
    const memberlist = this.deps.memberlist();
    const { name } = memberlist.localMember;
    return new Set(memberlist.members().flatMap((member) => (member.name === name ? [] : [formatEndpoint(member)])));
  }
}
