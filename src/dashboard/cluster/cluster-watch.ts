import { whyNotJoined } from "../../base/cluster/join-state.ts";
import { listTag } from "../../base/cluster/services.ts";
import { messageOf } from "../../base/errors.ts";
import type { ClientEvent } from "../../client/events.ts";
import type { AgentStats } from "../../rpc/views.ts";
import { listAnnouncedInstances } from "../../services/instances.ts";
import type { DataDirectory } from "../history/data-directory.ts";
import { History, type Topic } from "../history/history.ts";
import { InstanceChanges } from "../history/instance-changes.ts";
import { splitIntoEvents } from "../history/member-events.ts";
import { RememberedMembers } from "../history/remembered-members.ts";
import { payloadJson, toJson } from "../http/json.ts";
import type { ClusterEvent, MemberEvent } from "../shared/cluster-event.ts";
import type { Member } from "../shared/member.ts";
import type { Cluster } from "./cluster.ts";
import type { ConnectionPool } from "./connection-pool.ts";
import { InstanceLists, needsList } from "./instance-lists.ts";
import { Journal } from "./journal.ts";
import { type AppliedChange, type MemberChange, MemberMap } from "./member-map.ts";

/** How many events have been seen, by kind. */
export type EventCounts = Readonly<Record<string, number>>;

export interface WatchOptions {
  /** The shortest time between two polls of the agent. */
  readonly pollMs?: number;
  /** An agent that takes longer to answer counts as not connected. */
  readonly answerMs?: number;
}

const pollMsDefault = 2_000;
const answerMsDefault = 5_000;
/** The agent and this process spend at most this share of their time on complete member lists. */
const listShareMax = 0.02;
/** The member list is read at least this often, even if that exceeds `listShareMax`. */
const listAgeMsMax = 60_000;
const journalLimits = { entriesMax: 4_096, charactersMax: 8_000_000 };

/**
 * Follows a cluster through its agent. Events change the member list immediately. The complete list is also read from
 * time to time, because suspicions cause no events, and HashiCorp Serf agents silently drop events for slow clients.
 */
export class ClusterWatch {
  readonly members = new MemberMap();
  readonly lists = new InstanceLists(() => [...this.members, ...this.unlisted]);
  /** Events as JSON, for any number of readers. */
  readonly events = new Journal(journalLimits);
  readonly history: History;
  /** Called with the names of members that have just failed. */
  onFailed: ((names: readonly string[]) => void) | undefined;
  /** Called with each new event about members, and its number in the history. */
  onMemberEvent: ((event: MemberEvent, number: number) => void) | undefined;
  /** Called with the members that an operator has made the dashboard forget. */
  onForgotten: ((members: readonly Member[]) => void) | undefined;
  /** Counts the connections to the agent. A new connection can mean that the agent has restarted. */
  private connectionNumber = 1;
  private readonly remembered: RememberedMembers;
  private readonly instanceChanges = new InstanceChanges();
  private readonly cluster: Cluster;
  private readonly pollMs: number;
  private readonly answerMs: number;
  private readonly stopping = new AbortController();
  private readonly eventCounts: Record<string, number> = {};
  private pool: ConnectionPool | undefined;
  private latestStats: AgentStats = {};
  private latestProblem: string | undefined;
  private timer: NodeJS.Timeout | undefined;
  private polling: Promise<void> | undefined;
  private listDueMs = 0;
  /** True if events may have been lost since the member list was last read. */
  private mayHaveMissedEvents = false;
  private listedConnection = 0;
  /** The members that had an event while the member list was being read. Such an event may be newer than the list. */
  private changedDuringRead: Set<string> | undefined;

  private constructor(
    cluster: Cluster,
    { pollMs = pollMsDefault, answerMs = answerMsDefault }: WatchOptions,
    directory?: DataDirectory,
  ) {
    this.history = new History(directory);
    this.remembered = new RememberedMembers(directory, (member) => this.lists.withInstances(member));
    this.cluster = cluster;
    this.pollMs = pollMs;
    this.answerMs = answerMs;
  }

  /** Resolves when the member list is known. Rejects if the agent refuses. */
  static async start(cluster: Cluster, options: WatchOptions = {}, directory?: DataDirectory): Promise<ClusterWatch> {
    const watch = new ClusterWatch(cluster, options, directory);
    const events = cluster.events({ signal: watch.stopping.signal });
    await watch.loadSavedMembers();
    void watch.consumeEvents(events);
    watch.pollLater(watch.pollMs);
    return watch;
  }

  /**
   * Starts to follow the members' instances, and resolves when the instances are known. The request uses a connection
   * of `pool`, because the agent may have to wait for instance lists before it answers.
   */
  async followInstances(pool: ConnectionPool): Promise<void> {
    this.pool = pool;
    await this.readLists();
    const past = this.history.find({ topic: ["health", "instances"], kind: ["member-update"] });
    this.instanceChanges.resume(past.toReversed().map(({ json }) => JSON.parse(json).event));
    for (const member of this.members) {
      const changes = this.instanceChanges.diffInstances(
        member.name,
        listAnnouncedInstances(this.lists.withInstances(member)),
      );
      const up = changes.flatMap(([, { instances }]) => instances?.up ?? []);
      if (up.length > 0 && member.status === "alive")
        this.addToHistory("health", {
          timeMs: Date.now(),
          kind: "member-update",
          members: [member],
          instances: { down: [], up },
        });
    }
    this.lists.onChange = ({ name }) => this.recordInstances(name);
  }

  /** The agent's statistics from the last poll. */
  get stats(): AgentStats {
    return this.latestStats;
  }

  /** The name of the agent's own member. */
  get selfName(): string {
    return this.latestStats["agent"]?.["name"] ?? "";
  }

  /** False for HashiCorp Serf. Its agents close the connection for a command that they do not know. */
  get isSerfTs(): boolean {
    return this.latestStats["runtime"]?.["version"]?.startsWith("node ") === true;
  }

  /** Why the agent does not answer; undefined if it does. */
  get problem(): string | undefined {
    return this.latestProblem;
  }

  /** Why the member list may not reflect the cluster now. Undefined if the list can be trusted. */
  get doubt(): string | undefined {
    if (this.latestProblem !== undefined) return `The agent does not answer: ${this.latestProblem}`;
    const why = whyNotJoined(this.latestStats);
    return why && `The agent ${why}.`;
  }

  /** The members that were alive before the agent restarted, and that the agent has not met again. */
  get missing(): readonly string[] {
    return this.remembered.missing;
  }

  /** The members that the agent has forgotten in a restart. The agent's answers leave them out. */
  get unlisted(): readonly Member[] {
    return this.remembered.unlisted;
  }

  /** Reads the members and their instances now. Events can be a few seconds late, because the agent coalesces them. */
  async refresh(): Promise<void> {
    await this.polling;
    this.listDueMs = 0;
    await this.poll();
    await this.readLists();
  }

  /** Forgets each named member that only the dashboard remembers. Members that the agent lists stay. */
  forget(names: readonly string[]): void {
    const members = this.remembered.forget(names);
    this.onForgotten?.(members.map((one) => this.lists.withInstances(one)));
    this.applyChange({ kind: "member-reap", members });
  }

  get counts(): EventCounts {
    return this.eventCounts;
  }

  stop(): void {
    clearTimeout(this.timer);
    this.stopping.abort();
  }

  /** Starts from the members that the previous dashboard process saved, and reports the changes since then. */
  private async loadSavedMembers(): Promise<void> {
    const { present } = this.remembered;
    this.members.replace(present);
    const changes = await this.readMembers();
    const reason = "the dashboard was not running";
    if (present.length > 0) this.history.add("failures", { timeMs: Date.now(), kind: "missed", reason });
    for (const change of changes) {
      if (present.length > 0) this.reportChange(change);
      else this.remembered.recordChange(change);
    }
    this.listDueMs = 0;
  }

  private async consumeEvents(events: AsyncIterable<ClientEvent>): Promise<void> {
    try {
      for await (const event of events) this.handleEvent(event);
    } catch (error) {
      this.setConnectionProblem(messageOf(error));
    }
  }

  private handleEvent(event: ClientEvent): void {
    const timeMs = Date.now();
    switch (event.kind) {
      case "missed":
        if (event.reconnected) {
          this.connectionNumber += 1;
          this.lists.expire();
          this.publishEvent("failures", { timeMs, kind: "missed", reason: "the connection to the agent was lost" });
        } else this.publishEvent("messages", { timeMs, kind: "missed", count: event.count });
        this.mayHaveMissedEvents = true;
        void this.poll();
        break;
      case "user":
      case "query": {
        const { kind, lamportTime, name, payload } = event;
        this.publishEvent("messages", { timeMs, kind, name, ...payloadJson(payload), lamportTime });
        break;
      }
      default:
        for (const { name } of event.members) this.changedDuringRead?.add(name);
        this.applyChange(event);
    }
  }

  private applyChange(change: MemberChange): void {
    for (const applied of this.members.apply(change)) this.reportChange(applied);
    if (change.members.some(needsList)) void this.readLists();
  }

  private async readLists(): Promise<void> {
    if (this.pool !== undefined && this.isSerfTs) await this.lists.refresh(this.pool);
  }

  private reportChange(change: AppliedChange): void {
    this.remembered.recordChange(change);
    const hasList = (member: Member) => this.isSerfTs && Object.hasOwn(member.tags, listTag);
    for (const [topic, event] of splitIntoEvents(change, Date.now(), hasList)) this.publishEvent(topic, event);
    if (change.kind === "member-failed") this.onFailed?.(change.members.map(({ name }) => name));
    for (const { name } of change.members) {
      const old = change.before.get(name);
      if (this.pool !== undefined) this.recordInstances(name, old !== undefined && hasList(old));
    }
  }

  /**
   * Adds the changes of a member's instances to the history. If the member has no instance list and had none, nothing
   * is added, because the events for its tags show every change.
   */
  private recordInstances(name: string, hadList = false): void {
    const listed = this.members.get(name);
    if (listed === undefined) {
      this.instanceChanges.forget(name);
      return;
    }
    const member = this.lists.withInstances(listed);
    const hasList = Object.hasOwn(member.tags, listTag);
    const isCurrent = !hasList || (member.instances !== undefined && member.outdated === undefined);
    if (member.status !== "alive" || !isCurrent || this.stopping.signal.aborted) return;
    const changes = this.instanceChanges.diffInstances(name, listAnnouncedInstances(member));
    for (const [topic, change] of hasList || hadList ? changes : [])
      this.addToHistory(topic, { timeMs: Date.now(), kind: "member-update", members: [listed], ...change });
  }

  /** An event without a topic stays out of the history. */
  private publishEvent(topic: Topic | undefined, event: ClusterEvent): void {
    if (this.stopping.signal.aborted) return;
    const { kind } = event;
    this.eventCounts[kind] = (this.eventCounts[kind] ?? 0) + ("members" in event ? event.members.length : 1);
    this.events.append(toJson(event));
    if (topic !== undefined) this.addToHistory(topic, event);
  }

  private addToHistory(topic: Topic, event: ClusterEvent): void {
    const number = this.history.add(topic, event);
    if ("members" in event) this.onMemberEvent?.(event, number);
  }

  private setConnectionProblem(problem: string | undefined): void {
    const wasConnected = this.latestProblem === undefined;
    this.latestProblem = problem;
    const isConnected = problem === undefined;
    if (wasConnected !== isConnected)
      this.publishEvent("failures", {
        timeMs: Date.now(),
        kind: "agent",
        connected: isConnected,
        ...(problem && { problem }),
      });
  }

  private pollLater(delayMs: number): void {
    if (this.stopping.signal.aborted) return;
    clearTimeout(this.timer);
    this.timer = setTimeout(() => void this.poll(), delayMs);
  }

  /** Asks the agent for its statistics, and for the member list if it is due. Concurrent calls share one poll. */
  private poll(): Promise<void> {
    this.polling ??= this.readAgent().finally(() => {
      this.polling = undefined;
    });
    return this.polling;
  }

  private async readAgent(): Promise<void> {
    const overdue = setTimeout(
      () => this.setConnectionProblem(`no answer within ${this.answerMs / 1000} s`),
      this.answerMs,
    );
    try {
      const isDue = this.mayHaveMissedEvents || performance.now() >= this.listDueMs;
      if (isDue) for (const change of await this.readMembers()) this.reportChange(change);
      else this.latestStats = await this.cluster.stats();
      this.setConnectionProblem(undefined);
      void this.readLists();
    } catch (error) {
      this.mayHaveMissedEvents = true;
      this.setConnectionProblem(messageOf(error));
    } finally {
      clearTimeout(overdue);
      this.pollLater(this.pollMs);
    }
  }

  /** Reads the member list and the statistics. Returns what has changed. */
  private async readMembers(): Promise<readonly AppliedChange[]> {
    const { connectionNumber, members, remembered } = this;
    const startMs = performance.now();
    const newer = new Set<string>();
    this.mayHaveMissedEvents = false;
    this.changedDuringRead = newer;
    try {
      const list = await this.cluster.members();
      // The statistics are read after the list on purpose. If the list came over a new connection, the event stream
      // reports the reconnect while this call waits. `connectionNumber` is then up to date, and shows that the agent
      // may have restarted.
      this.latestStats = await this.cluster.stats();
      const current = [
        ...list.filter(({ name }) => !newer.has(name)),
        ...[...newer].flatMap((name) => members.get(name) ?? []),
      ];
      const changes = members.replace(
        remembered.addForgottenMembers(current, this.connectionNumber !== this.listedConnection, Date.now()),
      );
      const endMs = performance.now();
      this.listedConnection = connectionNumber;
      this.listDueMs = endMs + Math.min(listAgeMsMax, (endMs - startMs) / listShareMax);
      return changes;
    } finally {
      this.changedDuringRead = undefined;
    }
  }
}
