import { formatEndpoint } from "../../base/address.ts";
import { checkHost } from "../crash/host-check.ts";
import type { Deps } from "../deps.ts";
import { encodePing } from "../probe/pings.ts";
import type { Member } from "./member.ts";
import { RecentKeys } from "./recent-keys.ts";

/** The limit on concurrent checks, because each check opens a connection. */
const checksMax = 16;

/**
 * The result of pinging a member's address by both UDP and TCP:
 *
 * - "answers": the member is there.
 * - "hangs": a process accepts the stream and does not answer. It may be the member, stopped or slow.
 * - "refuses": the host is up, and no process listens. The member has exited.
 * - "absent": the address is out of reach, or another node has it. The member has exited, or is behind a partition.
 */
export type Presence = "answers" | "hangs" | "refuses" | "absent";

/** Finds out whether members are still at their addresses. */
export class PresenceChecks {
  private readonly deps: Deps;
  private readonly asked: RecentKeys;
  /** For each check that is under way, a function that cancels it. */
  private readonly checks = new Set<() => void>();

  /** An address is checked at most once in `againAfterMs`. */
  constructor(deps: Deps, againAfterMs: number) {
    this.deps = deps;
    this.asked = new RecentKeys(deps.clock, againAfterMs);
  }

  /** Calls `done` later. Does nothing if the address was checked recently, or if too many checks are running. */
  check(member: Member, done: (presence: Presence) => void): void {
    const { acks, options, packets } = this.deps;
    const place = formatEndpoint(member);
    if (this.asked.has(place) || this.checks.size >= checksMax) return;
    this.asked.record(place);
    let byStream: Presence | undefined;
    const end = (): void => {
      this.checks.delete(end);
      acks.forget(sequence);
      stream.abandon();
    };
    const conclude = (presence: Presence): void => {
      end();
      done(presence);
    };
    const sequence = acks.expect(options.probeTimeoutMs, {
      ack: () => conclude("answers"),
      expired: () => conclude(byStream ?? (stream.isOpen ? "hangs" : "absent")),
    });
    packets.send(member, member.name, [encodePing(this.deps, sequence, member.name)]);
    const stream = checkHost(this.deps, member, (result) => {
      if (result === "answered") conclude("answers");
      else byStream = result === "refused" ? "refuses" : "absent";
    });
    this.checks.add(end);
  }

  stop(): void {
    for (const end of this.checks) end();
  }
}
