import { setTimeout as sleep } from "node:timers/promises";
import type { Timer } from "../../base/host.ts";
import type { ChannelPeer } from "../../memberlist/calls/channel.ts";
import type { Memberlist } from "../../memberlist/memberlist.ts";
import type { PathFacts } from "../../rpc/examination.ts";

/** Each member sends about this many first pings. In a small cluster, they are spread over fewer paths. */
const firstPingsPerMember = 16;
const firstPingsMin = 3;
const measuringPings = 50;
const pingGapMs = 10;
/** The time by which a packet may be overtaken. */
const reorderMs = 250;
/** Longer than any series. The end of the series cancels its pings. */
const pingLifeMs = 60_000;

/** Looks for packet loss with a few pings on each path, and measures it on some of the paths that lose one. */
export class LossTests {
  private readonly memberlist: Memberlist;
  private pathsLeft: number;

  constructor(memberlist: Memberlist, pathsMax: number) {
    this.memberlist = memberlist;
    this.pathsLeft = pathsMax;
  }

  async test(peer: ChannelPeer, path: Pick<PathFacts, "udp" | "sizeLimit">): Promise<Pick<PathFacts, "loss">> {
    if (!path.udp || path.sizeLimit !== undefined || this.pathsLeft <= 0) return {};
    const others = Math.max(1, this.memberlist.aliveCount - 1);
    const firstPings = Math.max(firstPingsMin, Math.ceil(firstPingsPerMember / others));
    if (!(await this.countLost(peer, firstPings)) || this.pathsLeft-- <= 0) return {};
    const lost = await this.countLost(peer, measuringPings);
    return lost === undefined ? {} : { loss: { sent: measuringPings, lost } };
  }

  /**
   * A busy agent answers late, but in order. So a ping counts as lost only after the answer to a later one. Returns
   * undefined if that does not come.
   */
  private async countLost(peer: ChannelPeer, count: number): Promise<number | undefined> {
    const { paths } = this.memberlist;
    const pings: Timer[] = [];
    let open = count;
    let complete = () => {};
    const completed = new Promise<void>((done) => {
      complete = done;
    });
    const noteAnswer = (isAnswered: boolean) => isAnswered && --open === 0 && complete();
    const awaitAnswers = () => Promise.race([completed, sleep(reorderMs, undefined, { ref: false })]);
    try {
      while (pings.length < count) {
        if (pings.length > 0) await sleep(pingGapMs, undefined, { ref: false });
        pings.push(paths.testUdp(peer, { pings: 1, waitMs: pingLifeMs }, noteAnswer));
      }
      await awaitAnswers();
      if (open === 0) return 0;
      if (!(await new Promise<boolean>((done) => paths.testUdp(peer, {}, done)))) return undefined;
      await awaitAnswers();
      return open;
    } finally {
      for (const ping of pings) ping.cancel();
    }
  }
}
