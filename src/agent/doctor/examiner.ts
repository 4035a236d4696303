import { setTimeout as sleep } from "node:timers/promises";
import { utf8Encode } from "../../base/bytes.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { SerialQueue } from "../../host/serial-queue.ts";
import type { Channel, ChannelFailure, ChannelHandler } from "../../memberlist/channels/channel.ts";
import type { Memberlist } from "../../memberlist/memberlist.ts";
import { type Examination, examinedMax, type PathFacts, type SeedList } from "../../rpc/examination.ts";
import { peersMax, seedsMax } from "../../rpc/member-reports.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import type { Serf } from "../../serf/serf.ts";
import type { ExaminedParts } from "./examined-parts.ts";
import { testLoss } from "./loss-test.ts";
import { decodeAnswer, decodeRequest, type ExaminationAnswer, type ExaminationRequest } from "./messages.ts";
import { stepLimitMs, testTcp, testUdp } from "./network-tests.ts";
import { findOccupant } from "./occupant.ts";
import { readSeedLists } from "./seed-tests.ts";
import { fingerprint, reportSelf } from "./self-report.ts";

const service = "doctor";
const answersMax = 16;
/** Enough for the names of 50,000 members. */
const answerBytesMax = 4 * 1024 * 1024;
/**
 * The time limit of an examined member's answer, in multiples of `stepLimitMs`. The asking agent needs one step to
 * connect. For its own tests, the member may need three: a DNS lookup, a connection and a reply.
 */
const stepsPerAnswer = 4;
/** Member lists that differ are compared again after this time, because an update may have been on its way. */
const recheckDelayMs = 1_000;
/**
 * The delay between the starts of two members' examinations. Each member connects back, and Node accepts one connection
 * in each turn of its event loop. Without a delay, the examination itself would overload a busy agent.
 */
const startGapMs = 3;
/** The most calls of `findOccupant` in one examination. Each call can download a whole member list. */
const occupantsMax = 16;

type Failure = NonNullable<Examination["failure"]>;

const failuresByChannelError: Partial<Record<ChannelFailure["kind"], Failure>> = {
  unsupported: { kind: "older", detail: "HashiCorp Serf" },
  "no-service": { kind: "declined", detail: "a node embedded in a program" },
  busy: { kind: "declined", detail: "at its limit of open streams" },
};

/** Collects facts about members for `serf doctor`, which draws the conclusions. Also answers other examiners. */
export class Examiner {
  private readonly parts: ExaminedParts;
  private readonly serf: Serf;
  private readonly memberlist: Memberlist;
  private answering = 0;

  constructor(parts: ExaminedParts) {
    this.parts = parts;
    this.serf = parts.agent.serf;
    this.memberlist = this.serf.memberlist;
    this.memberlist.channels.serve(service, { channelsMax: answersMax, accept: (channel) => this.accept(channel) });
  }

  /** Examines these members at the same time. Each member also tests its network paths to the next few in `names`. */
  async examine(names: readonly string[], isTrusted: boolean): Promise<Examination[]> {
    if (names.length > examinedMax)
      throw new SerfError("INVALID_OPTION", `at most ${examinedMax} members can be examined at once`);
    const self = this.serf.options.nodeName;
    const others = names.filter((name) => name !== self && this.serf.member(name)?.status === "alive");
    const digest = digestOf(this.listAliveNames());
    let occupantsLeft = occupantsMax;
    const mayFindOccupant = () => occupantsLeft-- > 0;
    const examineOne = async (name: string): Promise<Examination> => {
      if (name === self) return { name, report: { ...(await reportSelf(this.parts, isTrusted)), paths: [] } };
      const at = others.indexOf(name);
      const peers = [...others.slice(at + 1), ...others.slice(0, Math.max(0, at))].slice(0, peersMax);
      const member = this.find(name);
      return member === undefined
        ? { name }
        : this.examineMember(member, { digest, peers, isPublic: !isTrusted }, mayFindOccupant);
    };
    const starts = new SerialQueue();
    const examinations = await Promise.all(
      names.map((name) => starts.run(() => sleep(startGapMs)).then(() => examineOne(name))),
    );
    return this.addSeedLists(examinations);
  }

  private async examineMember(
    member: SerfMember,
    request: Required<Pick<ExaminationRequest, "digest" | "peers" | "isPublic">>,
    mayFindOccupant: () => boolean,
  ): Promise<Examination> {
    const { name } = member;
    const pathCount = request.peers.length + 1;
    const tcp = await testTcp(this.memberlist, member);
    if (tcp.tcp !== "ok") {
      const [udp, occupant] = await Promise.all([
        testUdp(this.memberlist, member, tcp),
        tcp.tcp === "closed" && mayFindOccupant() ? findOccupant(this.parts, member) : undefined,
      ]);
      const path = { to: name, ...tcp, ...udp, ...(await testLoss(this.memberlist, member, udp, pathCount)) };
      return { name, path, ...(occupant && { occupant }) };
    }
    const stopListening = this.watchForPingsFrom(name);
    let isAnswered = false;
    const asked = this.ask(member, request).finally(() => {
      isAnswered = true;
    });
    let udp = await testUdp(this.memberlist, member, tcp);
    // Keep pinging until the member's report arrives. The member can notice lost pings only while it listens for them.
    while (!udp.udp && !isAnswered)
      udp = await Promise.race([testUdp(this.memberlist, member, tcp), asked.then(() => udp)]);
    const [answer, loss] = await Promise.all([asked, testLoss(this.memberlist, member, udp, pathCount)]);
    const path = { to: name, ...tcp, ...udp, ...loss, heard: stopListening() };
    if ("kind" in answer) return { name, path, failure: answer };
    const { report, alive } = answer;
    if (report === undefined) return { name, path, failure: { kind: "failed", detail: "its answer has no report" } };
    return { name, path, report, ...(alive && { difference: await this.findDifference(member, alive) }) };
  }

  /**
   * Adds the member lists of the seeds that are not live members. Many members have the same seeds, and a seed's list
   * can be large, so only one member reads the list of each seed.
   */
  private addSeedLists(examinations: readonly Examination[]): Promise<Examination[]> {
    const taken = new Set<string>();
    return Promise.all(
      examinations.map(async (examination) => {
        const own = (examination.report?.surroundings?.outsideSeeds ?? []).filter((address) => !taken.has(address));
        if (own.length === 0) return examination;
        const allowed = own.slice(0, Math.max(0, seedsMax - taken.size));
        for (const address of own) taken.add(address);
        const first = await this.askForSeeds(examination.name, allowed);
        // A seed that shares no member with the cluster is read again: it may have just started, and be about to join.
        const apart = first.filter(({ shared }) => shared === 0).map(({ address }) => address);
        if (apart.length > 0) await sleep(recheckDelayMs, undefined, { ref: false });
        const lists = [...(await this.askForSeeds(examination.name, apart)), ...first.filter(({ shared }) => shared)];
        const seeds = own.map((address) => lists.find((list) => list.address === address) ?? { address, others: [] });
        return { ...examination, seeds };
      }),
    );
  }

  private async askForSeeds(name: string, seeds: readonly string[]): Promise<readonly SeedList[]> {
    const member = this.find(name);
    if (member === undefined || seeds.length === 0) return [];
    if (name === this.serf.options.nodeName) return readSeedLists(this.parts, seeds);
    const answer = await this.ask(member, { digest: digestOf(this.listAliveNames()), seeds });
    return "kind" in answer ? [] : (answer.seeds ?? []);
  }

  private async findDifference(member: SerfMember, theirs: readonly string[]) {
    const first = compareLists(this.listAliveNames(), theirs);
    await sleep(recheckDelayMs, undefined, { ref: false });
    const ours = this.listAliveNames();
    const answer = await this.ask(member, { digest: digestOf(ours) });
    const second = "kind" in answer ? first : compareLists(ours, answer.alive ?? ours);
    const lasting = (side: keyof typeof first) => [...second[side]].filter((name) => first[side].has(name));
    return { lacking: lasting("lacking"), extra: lasting("extra") };
  }

  private ask(member: SerfMember, request: ExaminationRequest): Promise<ExaminationAnswer | Failure> {
    return new Promise((resolve) => {
      const finish = (result: ExaminationAnswer | Failure) => {
        clearTimeout(timer);
        channel.abort();
        resolve(result);
      };
      const fail = (detail: string) => finish({ kind: "failed", detail });
      const timer = setTimeout(() => fail("no report in time"), this.answerLimitMs);
      const channel = this.memberlist.channels.open(member, service, {
        messageBytesMax: answerBytesMax,
        received: (bytes) => {
          try {
            finish(decodeAnswer(bytes));
          } catch {
            fail("its answer is invalid");
          }
        },
        closed: (failure) =>
          finish(
            (failure && failuresByChannelError[failure.kind]) ?? {
              kind: "failed",
              detail: failure?.detail ?? "no report",
            },
          ),
      });
      channel.send(utf8Encode(JSON.stringify(request)));
    });
  }

  private accept(channel: Channel): ChannelHandler {
    const timer = setTimeout(() => channel.abort("no report in time"), this.answerLimitMs).unref();
    const received = async (bytes: Uint8Array) => {
      // The work goes on if the asking agent closes its channel. So the limit on channels is not enough to bound it.
      if (this.answering >= answersMax) return channel.abort("too many examinations at the same time");
      this.answering += 1;
      try {
        channel.send(utf8Encode(JSON.stringify(await this.answer(channel.peer.name, decodeRequest(bytes)))));
        channel.end();
      } catch (error) {
        channel.abort(messageOf(error));
      } finally {
        this.answering -= 1;
      }
    };
    return { received: (bytes) => void received(bytes), closed: () => clearTimeout(timer) };
  }

  private async answer(
    asker: string,
    { digest, isPublic, peers, seeds }: ExaminationRequest,
  ): Promise<ExaminationAnswer> {
    const alive = this.listAliveNames();
    const list = digestOf(alive) === digest ? {} : { alive };
    if (seeds !== undefined) return { seeds: await readSeedLists(this.parts, seeds) };
    if (peers === undefined) return list;
    const [report, ...paths] = await Promise.all([
      reportSelf(this.parts, this.serf.demandsKey && !isPublic),
      ...[asker, ...peers]
        .flatMap((name) => this.find(name) ?? [])
        .map((member) => this.testPath(member, member.name === asker, peers.length + 1)),
    ]);
    return { ...list, report: { ...report, paths } };
  }

  private async testPath(member: SerfMember, isTestingToo: boolean, pathCount: number): Promise<PathFacts> {
    const stopListening = this.watchForPingsFrom(member.name);
    const tcp = await testTcp(this.memberlist, member);
    const udp = await testUdp(this.memberlist, member, tcp);
    const heard = stopListening();
    const loss = await testLoss(this.memberlist, member, udp, pathCount);
    return { to: member.name, ...tcp, ...udp, ...loss, ...(isTestingToo && { heard }) };
  }

  /** Listens for UDP pings from this member. The returned function stops listening, and returns whether one came. */
  private watchForPingsFrom(name: string): () => boolean {
    let heard = false;
    const stop = this.memberlist.paths.onUdpPing((source) => {
      heard ||= source === name;
    });
    return () => {
      stop();
      return heard;
    };
  }

  /**
   * Finds an alive or failed member. Requests contain names and no addresses, so an asker cannot make this agent
   * connect to anything but members.
   */
  private find(name: string): SerfMember | undefined {
    const member = this.serf.member(name);
    return member?.status === "alive" || member?.status === "failed" ? member : undefined;
  }

  private listAliveNames(): string[] {
    return this.serf.membership.withStatus("alive").map(({ name }) => name);
  }

  private get answerLimitMs(): number {
    return stepsPerAnswer * stepLimitMs(this.memberlist);
  }
}

function digestOf(names: readonly string[]): string {
  return fingerprint(JSON.stringify([...names].sort()));
}

function compareLists(ours: readonly string[], theirs: readonly string[]) {
  const lacking = new Set(ours);
  const extra = new Set(theirs);
  for (const name of theirs) if (lacking.delete(name)) extra.delete(name);
  return { lacking, extra };
}
