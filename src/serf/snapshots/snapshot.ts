import { formatEndpoint } from "../../base/address.ts";
import { isProgram } from "../../base/cluster/services.ts";
import { SerfError } from "../../base/errors.ts";
import { isMissingPathText } from "../../base/go/file-failure.ts";
import type { Host, OpenedFile } from "../../base/host.ts";
import { Ticker } from "../../base/limits/ticker.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { FormerEvents, Presence } from "../events/catch-up.ts";
import { hashEvent } from "../events/event-digest.ts";
import type { SerfEvent, UserEvent } from "../events/events.ts";
import type { LamportClock } from "../lamport-clock.ts";
import type { SerfMember } from "../members/member.ts";
import {
  isJson,
  type ReadSnapshot,
  readSnapshot,
  renderSnapshot,
  type SnapshotState,
  snapshotLine,
} from "./snapshot-format.ts";
import { SnapshotWriter } from "./snapshot-writer.ts";
import { SyncGate } from "./sync-gate.ts";

/** The time between two checks whether the clocks have moved. */
const clockIntervalMs = 500;
/** How often a node notes that it is in its cluster. After a crash, its absence counts from the last note. */
const presenceIntervalMs = 60_000;
/** Longer lines of the file are cut in the log. */
const logLineLengthMax = 300;

export interface SnapshotOptions {
  readonly path: string;
  readonly nodeName: string;
  /** Keep the members after a leave. */
  readonly rejoinAfterLeave: boolean;
}

/** The parts of the running node whose state the snapshot stores. */
export interface SnapshotSources {
  readonly membership: LamportClock;
  readonly queries: LamportClock;
  presence(): Presence | undefined;
  /** False while the snapshot must not store `presence` before the node's orderly stop. */
  mayCatchUpAfterCrash(): boolean;
}

type RecordedEvent = Pick<UserEvent, "lamportTime" | "name" | "payload">;

/** A member from before the restart of this node. */
export interface PreviousMember {
  readonly name: string;
  /** "10.0.0.1:7946" */
  readonly address: string;
}

/**
 * Stores the members and the Lamport clocks of a node in a file. After a restart, the node can join its cluster again,
 * and reports the events that it has missed, but none of the earlier ones again.
 */
export class Snapshot {
  /** The clocks of the former process. */
  readonly former: Readonly<Pick<SnapshotState, "clock" | "eventClock" | "queryClock">>;
  readonly formerAlive: readonly PreviousMember[];
  readonly formerFailed: readonly PreviousMember[];
  /** Undefined if it is not known when the former process stopped, or which user events it has reported. */
  readonly formerEvents: FormerEvents | undefined;
  /** True if the former process left a cluster on purpose, and this process does not rejoin it. */
  readonly hadLeftMembers: boolean;

  private readonly state: SnapshotState;
  private readonly sources: SnapshotSources;
  private readonly writer: SnapshotWriter;
  private readonly gate: SyncGate;
  private readonly ticker: Ticker;
  private readonly options: SnapshotOptions;
  private readonly host: Host;
  private nextPresenceMs = Number.NEGATIVE_INFINITY;
  private hasLeft = false;

  private constructor(
    options: SnapshotOptions,
    opened: OpenedFile,
    read: ReadSnapshot,
    sources: SnapshotSources,
    host: Host,
  ) {
    const { state, isTorn, hadLeftMembers = false } = read;
    this.hadLeftMembers = hadLeftMembers;
    this.state = state;
    this.sources = sources;
    this.options = options;
    this.host = host;
    const { clock, eventClock, queryClock } = state;
    this.former = { clock, eventClock, queryClock };
    this.formerAlive = toMemberList(state.alive);
    this.formerFailed = toMemberList(state.failed);
    const { presence, reported } = state;
    // A failed write leaves the last line cut off, and the file may then lack events that were reported. A file that
    // does not list this node was cleared by a leave, or was copied from another machine.
    const isComplete = read.cutLine === undefined && state.alive.has(options.nodeName);
    this.formerEvents = presence && isComplete ? { presence, reported: reported.copy() } : undefined;
    this.writer = new SnapshotWriter(
      {
        file: opened.file,
        sizeBytes: opened.content.length,
        isTorn,
        render: () => renderSnapshot(this.state, this.hasLeft),
        aliveCount: () => this.state.alive.size,
      },
      host,
    );
    this.gate = new SyncGate((done) => this.writer.sync(done), host);
    const { timers, random } = host;
    const handleTick = () => this.handleTick();
    this.ticker = new Ticker({ timers, random, intervalMs: () => clockIntervalMs, handleTick });
  }

  /** Throws SNAPSHOT_FAILED if the file cannot be opened or created, or is not a snapshot. */
  static open(options: SnapshotOptions, sources: SnapshotSources, host: Host): Snapshot {
    const { path, rejoinAfterLeave } = options;
    const opened = host.storage.open(path);
    if ("error" in opened) {
      const isFolderMissing = isMissingPathText(opened.error);
      const hint = isFolderMissing ? `Create the directory ${path.slice(0, path.lastIndexOf("/"))} first.` : undefined;
      const message = `Failed to setup snapshot: failed to open snapshot: ${opened.error}`;
      throw new SerfError("SNAPSHOT_FAILED", message, { hint });
    }
    if (isJson(opened.content))
      throw new SerfError("SNAPSHOT_FAILED", `Failed to setup snapshot: ${path} contains JSON. Choose another file`);
    const read = readSnapshot(opened.content, rejoinAfterLeave);
    for (const warning of read.warnings) host.logger.log("WARN", `serf: ${shortLine(warning)}`);
    if (read.cutLine !== undefined)
      host.logger.log("INFO", `serf: Left out the last snapshot line, which has no end: ${shortLine(read.cutLine)}`);
    return new Snapshot(options, opened, read, sources, host);
  }

  start(): void {
    this.recordPresence(undefined);
    this.ticker.start();
  }

  /** Stores the change that an event reports. Pass events before they are coalesced. */
  record(event: SerfEvent): void {
    if (event.kind === "user") this.recordEvent(event);
    if (this.hasLeft) return;
    switch (event.kind) {
      case "member-join":
        for (const member of event.members) this.recordAlive(member);
        break;
      case "member-failed":
        for (const member of event.members) this.recordFailed(member);
        break;
      case "member-leave":
      case "member-reap":
        for (const { name } of event.members) this.forget(name);
        break;
      default:
        return;
    }
    this.recordClocks();
  }

  /** Calls `report` when all that was recorded would survive a power failure, or when the disk has failed. */
  whenSynced(report: () => void): void {
    this.gate.pass(report);
  }

  /** Removes a member that the node no longer tries to reach. */
  forget(name: string): void {
    const wasAlive = this.state.alive.delete(name);
    const wasFailed = this.state.failed.delete(name);
    if (wasAlive || wasFailed) this.writer.append(snapshotLine.gone(name));
  }

  /** Stores that this node leaves. Without `rejoinAfterLeave` it starts alone the next time. */
  leave(): void {
    this.ticker.stop();
    this.recordClocks();
    if (!this.options.rejoinAfterLeave) this.recordPresence(undefined);
    this.hasLeft = true;
    this.writer.append(snapshotLine.leave);
    this.writer.flushNow();
  }

  stop(): void {
    this.ticker.stop();
    if (!this.hasLeft) this.recordClocks();
    if (this.mayRejoin) this.recordPresence(this.sources.presence());
    this.writer.finish();
    this.gate.stop();
  }

  private get mayRejoin(): boolean {
    return !this.hasLeft || this.options.rejoinAfterLeave;
  }

  private handleTick(): void {
    this.recordClocks();
    const nowMs = this.host.clock.monotonicMs();
    if (nowMs < this.nextPresenceMs || !this.sources.mayCatchUpAfterCrash()) return;
    this.nextPresenceMs = nowMs + presenceIntervalMs;
    this.recordPresence(this.sources.presence());
  }

  private recordPresence(presence: Presence | undefined): void {
    if (presence === this.state.presence) return;
    this.state.presence = presence;
    this.writer.append(snapshotLine.present(presence));
  }

  private recordAlive(member: SerfMember): void {
    const { name } = member;
    if (!belongsInSnapshot(member)) return;
    const address = formatEndpoint(member);
    this.state.failed.delete(name);
    this.state.alive.set(name, address);
    this.writer.append(snapshotLine.alive(name, address));
  }

  private recordFailed(member: SerfMember): void {
    const { name } = member;
    if (!belongsInSnapshot(member)) return;
    const address = formatEndpoint(member);
    this.state.alive.delete(name);
    this.state.failed.set(name, address);
    this.writer.append(snapshotLine.failed(name, address));
  }

  /** Stores the new Lamport time of an event that was reported before it was sent, and syncs that soon. */
  recordRenumbered(event: RecordedEvent): void {
    this.recordEvent(event);
    this.whenSynced(() => undefined);
  }

  /** Stores a user event, so that a restart does not repeat it. A node still gets events while it leaves. */
  private recordEvent(event: RecordedEvent): void {
    if (!this.mayRejoin) return;
    const { lamportTime } = event;
    const hash = hashEvent(lamportTime, event);
    this.state.reported.add(lamportTime, hash);
    this.writer.append(snapshotLine.event(lamportTime, hash));
    if (this.hasLeft || lamportTime <= this.state.eventClock) return;
    this.state.eventClock = lamportTime;
    this.writer.append(snapshotLine.eventClock(lamportTime));
  }

  /**
   * Stores the member and query clocks, which intents and queries advance without an event for `record`. It subtracts
   * 1, because a clock is one ahead of the newest time that it has seen.
   */
  private recordClocks(): void {
    const clock = this.sources.membership.time - 1;
    if (clock > this.state.clock) {
      this.state.clock = clock;
      this.writer.append(snapshotLine.clock(clock));
    }
    const queryClock = this.sources.queries.time - 1;
    if (queryClock > this.state.queryClock) {
      this.state.queryClock = queryClock;
      this.writer.append(snapshotLine.queryClock(queryClock));
    }
  }
}

function shortLine(text: string): string {
  return escapeUnprintable(text.length > logLineLengthMax ? `${text.slice(0, logLineLengthMax)}...` : text);
}

/** Other nodes choose their names, and a name with a line feed could inject any line into the file. */
function isOneLine(name: string): boolean {
  return !name.includes("\n");
}

function toMemberList(addresses: ReadonlyMap<string, string>): PreviousMember[] {
  return [...addresses].map(([name, address]) => ({ name, address }));
}

/** A program under an agent returns with another name and port, so a restarted node must not wait for it. */
function belongsInSnapshot(member: SerfMember): boolean {
  return isOneLine(member.name) && !isProgram(member);
}
