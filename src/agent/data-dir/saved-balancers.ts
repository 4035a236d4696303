/**
 * The members with a balancer, as the data directory remembers them. Gossip does not tell a restarted agent of members
 * that have failed or left, but their balancers can still run.
 */

import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import * as v from "valibot";
import { balancerTag } from "../../base/cluster/services.ts";
import { messageOf } from "../../base/errors.ts";
import type { Host, Timer } from "../../base/host.ts";
import type { Serf } from "../../serf/serf.ts";
import { readStateFile, writeStateFile } from "./state-file.ts";

const membersMax = 256;
/** As long as the other members list one that has left, by default. */
const unlistedMsMax = 24 * 3600 * 1000;
/** The changes of a join go to the disk together. */
const gatherMs = 100;

const memberSchema = v.object({
  name: v.string(),
  address: v.pipe(v.string(), v.ip()),
  port: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(65_535)),
  tags: v.record(v.string(), v.string()),
  /** Set while the member list lacks it. */
  unlistedSinceMs: v.optional(v.number()),
});
const schema = v.object({ version: v.literal(1), members: v.array(memberSchema) });

type SavedMember = v.InferOutput<typeof memberSchema>;

export class SavedBalancers {
  private readonly path: string;
  private readonly host: Pick<Host, "clock" | "logger" | "timers">;
  private readonly members = new Map<string, SavedMember>();
  private gathering: Timer | undefined;

  /** Call it before the node joins. The agent can do without the file, so a damaged one does not stop it. */
  constructor(dataDir: string, serf: Serf, host: SavedBalancers["host"]) {
    this.path = join(dataDir, "balancers");
    this.host = host;
    try {
      const saved = readStateFile(this.path, { what: "list of balancers", schema, hint: "" });
      for (const one of saved?.members ?? []) this.set(one.name, { unlistedSinceMs: host.clock.wallMs(), ...one });
    } catch (error) {
      host.logger.log("WARN", `agent: ${messageOf(error)}`);
    }
    serf.membership.onChange((name) => {
      const member = serf.member(name);
      const tag = member?.tags[balancerTag];
      if (member === undefined || tag === undefined || name === serf.localMember.name) this.forget(name);
      else this.set(name, { name, address: member.address, port: member.port, tags: { [balancerTag]: tag } });
    });
  }

  /** Those that the member list lacks since a restart of this agent. */
  get unlisted(): SavedMember[] {
    return this.current.filter(({ unlistedSinceMs }) => unlistedSinceMs !== undefined);
  }

  forget(name: string): void {
    if (this.members.delete(name)) this.saveSoon();
  }

  /** Saves the changes that wait. */
  flush(): void {
    if (this.gathering === undefined) return;
    this.gathering.cancel();
    this.gathering = undefined;
    const members = this.current.slice(-membersMax);
    const problem = writeStateFile(this.path, members.length > 0 ? { version: 1, members } : undefined);
    if (problem !== undefined) this.host.logger.log("WARN", `agent: Failed to save the list of balancers: ${problem}`);
  }

  private get current(): SavedMember[] {
    const nowMs = this.host.clock.wallMs();
    return [...this.members.values()].filter(({ unlistedSinceMs = nowMs }) => nowMs - unlistedSinceMs < unlistedMsMax);
  }

  private set(name: string, member: SavedMember): void {
    if (isDeepStrictEqual(this.members.get(name), member)) return;
    this.members.set(name, member);
    this.saveSoon();
  }

  private saveSoon(): void {
    this.gathering ??= this.host.timers.after(gatherMs, () => this.flush());
  }
}
