/**
 * The members that a plugin's files, pools and zones are made from. After a start, the agent knows no other member
 * until it has joined, so a file written then would lose all its servers. Each plugin therefore saves its members, and
 * uses the saved ones until the join. That time is called the "start wait". A member whose agent has announced a
 * restart is listed as alive meanwhile.
 */

import { isDeepStrictEqual } from "node:util";
import { notJoinedText } from "../../base/cluster/join-state.ts";
import { isBuiltInTag, isRestarting } from "../../base/cluster/services.ts";
import { messageOf } from "../../base/errors.ts";
import { listAnnouncedInstances } from "../../services/instances.ts";
import { AgentRestarts, restartMsMax } from "../../services/view/agent-restarts.ts";
import type { PluginContext, PluginEnding, PluginMember } from "../plugin.ts";
import { SerialQueue } from "../system.ts";
import { digestOf, MembersFile, type SavedMembers } from "./members-file.ts";

type MembersContext = Pick<PluginContext, "members" | "scheduler" | "logger" | "dataDirectory" | "pools">;

/** The default of `start_wait` for an agent that has no cluster to look for, and so waits for others to join it. */
const aloneWaitMs = 10_000;
/**
 * After this node's restart, a saved member that the agent has not seen yet stays listed for this time. It may be
 * restarting too. The time is limited, because the member may also have left while this agent was down.
 */
const unseenMsMax = 15_000;
export const saveTimes = { quietMs: 200, waitMaxMs: 5_000 };

export class KnownMembers {
  /** The failed members that are still in a pool: see `SilentMembers`. */
  failOpenNames: ReadonlySet<string> = new Set();
  /** Whether `onChange` must report a change of this tag. It always reports the built-in tags, and this node's own. */
  followsTag: (key: string) => boolean = () => true;
  /** Receives each change that `onChange` leaves out because of `followsTag`. */
  onOtherTags: (before: PluginMember, after: PluginMember) => void = () => undefined;
  private readonly context: MembersContext;
  /** Undefined if the agent has no folder for plugins. */
  private file: MembersFile | undefined;
  private readonly saved: SavedMembers;
  private readonly startWaitMs: number | undefined;
  private readonly digests = new Map<string, string>();
  /**
   * Keeps restarting members in the list. After this node's own restart, every saved member counts as restarting,
   * because an operator may have restarted all agents at the same time.
   */
  private readonly restarts: AgentRestarts<PluginMember>;
  private readonly expected = new Map<string, PluginMember>();
  /** The saved members whose current lists of instances have not been fetched yet. */
  private readonly unfetched: Map<string, PluginMember>;
  private reading: Promise<void> | undefined;
  private readonly listeners: (() => void)[] = [];
  private readonly startedWithSavedMembers: boolean;
  private isTimeUp: boolean;
  private isWaitOver = false;
  private readonly saves = new SerialQueue();
  private readonly unsavedTags = new Map<string, PluginMember>();
  private readonly saveTagsLater: () => void;
  private hasWarned = false;

  /**
   * Reads the saved members, which the plugin uses until the agent has joined its cluster. `startWaitMs` limits that
   * time. If it is undefined, the saved members stay in use for as long as the agent looks for its cluster.
   */
  static async load(context: MembersContext, startWaitMs: number | undefined): Promise<KnownMembers> {
    const folder = await context.dataDirectory().catch(() => undefined);
    const file = folder === undefined ? undefined : new MembersFile(folder);
    const saved = await file?.read().catch(() => undefined);
    return new KnownMembers(context, startWaitMs, file, saved ?? { files: {} });
  }

  private constructor(
    context: MembersContext,
    startWaitMs: number | undefined,
    file: MembersFile | undefined,
    saved: SavedMembers,
  ) {
    this.context = context;
    this.startWaitMs = startWaitMs;
    this.file = file;
    this.saved = saved;
    this.isTimeUp = startWaitMs === 0;
    const { members = [], restart } = saved;
    const isRestart = restart !== undefined && Math.abs(Date.now() - restart.atMs) < restartMsMax;
    this.unfetched = new Map(members.map((member) => [member.name, member]));
    this.restarts = new AgentRestarts(context.scheduler, () => this.notify());
    if (isRestart) this.expectToReturn([...members, restart.self].filter(({ status }) => status === "alive"));
    this.startedWithSavedMembers = this.isWaiting || isRestart;
    this.saveTagsLater = context.scheduler.debounce(() => this.saveTags(), saveTimes);
    context.members.onChange(() => this.receiveChange());
  }

  /** Whether the member list may be incomplete because the agent has just started. Once false, this stays false. */
  get isWaiting(): boolean {
    const { members } = this.context;
    this.isWaitOver ||= members.self().isJoining
      ? this.hasStartWaitExpired
      : this.isTimeUp || members.list().length > 1;
    return !this.isWaitOver;
  }

  /** The file with the saved members. Empty if the agent has no folder for plugins. */
  get path(): string {
    return this.file?.path ?? "";
  }

  self(): PluginMember {
    return this.context.members.self();
  }

  /** Makes the agent fetch the members' lists of instances. Call it before the first use of services. */
  readInstances(): Promise<void> {
    this.reading ??= this.context.pools.readInstances();
    return this.reading;
  }

  /** The members in the agent's own list. Each keeps its saved instances until its current ones have been fetched. */
  listLive(): readonly PluginMember[] {
    return this.context.members.list().map((given) => {
      const member = given.inPools ?? given;
      this.expected.delete(member.name);
      if (member.outdated === undefined) this.unfetched.delete(member.name);
      const saved = this.unfetched.get(member.name);
      const isSaved = saved !== undefined && (saved.instances ?? member.instances) !== undefined;
      return this.restarts.viewForPools(isSaved ? { ...member, instances: listAnnouncedInstances(saved) } : member);
    });
  }

  list(): readonly PluginMember[] {
    const live = this.listLive();
    const shown = [...live, ...(this.hasStartWaitExpired ? [] : this.expected.values())];
    if (this.isWaiting) shown.push(...this.listSavedExcept(shown));
    return shown.length === live.length ? live : shown.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /**
   * Returns the saved members that the agent has not seen since its start, but that a pool keeps because their services
   * still answer. If the agent is still alone after the start wait, returns all unseen members, so that the caller can
   * test them. Perhaps only gossip is blocked, and their services still work.
   */
  listUnseen(): readonly PluginMember[] {
    const isAlone = !this.isWaiting && !this.hasStartWaitExpired && this.context.members.list().length === 1;
    if (!isAlone && this.failOpenNames.size === 0) return [];
    const isUnmet = ({ name }: PluginMember) => isAlone || (this.failOpenNames.has(name) && this.unfetched.has(name));
    return this.listSavedExcept(this.list()).filter(isUnmet);
  }

  /**
   * Calls the listener when the members change, and when the start wait times out. The wait's timer starts with this
   * call, so that the listener cannot miss the timeout.
   */
  onChange(listener: () => void): void {
    this.listeners.push(listener);
    if (!this.startedWithSavedMembers) return;
    this.context.scheduler.after(this.startWaitMs ?? aloneWaitMs, () => {
      this.isTimeUp = true;
      listener();
    });
  }

  /** Returns the status for operators if `list` has saved members, and otherwise an empty string. */
  get note(): string {
    const hasFormer = this.isWaiting && this.listSavedExcept(this.context.members.list()).length > 0;
    return hasFormer ? `with the members from before the start: ${this.reasonToWait}` : "";
  }

  get reasonToWait(): string {
    return this.self().isJoining ? `the agent ${notJoinedText()}` : "no other member is known yet";
  }

  /**
   * Whether an existing file may have servers that `list` lacks: an earlier version of serf-ts has written the
   * file, or another program has changed it. Always false once the start wait is over.
   */
  mayHaveOtherServers(path: string, content: string | Uint8Array): boolean {
    if (!this.isWaiting || content.length === 0) return false;
    const digest = this.digests.get(path) ?? this.saved.files[path];
    return digest === undefined ? this.saved.members === undefined : digest !== digestOf(content);
  }

  /** Returns the log line for a file that is not written because of `mayHaveOtherServers`. */
  whyFileStays(path: string): string {
    return `${path} stays as it is, because its members are not saved and ${this.reasonToWait}. To write it now, set start_wait=0s`;
  }

  /** Records the digest of a file that was rendered from the members in `list`. */
  recordWritten(path: string, content: string | Uint8Array): void {
    this.digests.set(path, digestOf(content));
  }

  /**
   * Whether `content` differs from what the plugin wrote to the file before this start, according to the saved digest.
   * Without a saved digest, compares with `last`.
   */
  isRewritten(path: string, content: string, last = content): boolean {
    return (this.saved.files[path] ?? digestOf(last)) !== digestOf(content);
  }

  /** Saves the members for the next start. Never rejects. */
  save(): Promise<void> {
    return this.enqueueWrite((file) => file.write(this.toSave()));
  }

  /** Call this when the plugin stops. If the plugin instance is removed, its saved members are deleted. */
  async stop(ending: PluginEnding): Promise<void> {
    await this.save();
    const { file } = this;
    this.file = undefined;
    if (ending === "removed") await file?.remove();
  }

  private receiveChange(): void {
    const replaced = this.context.members.replaced?.map(([a, b]) => [a.inPools ?? a, b.inPools ?? b] as const);
    if (replaced?.every(([before, after]) => this.differInOtherTags(before, after))) {
      for (const [before, after] of replaced) {
        this.unsavedTags.set(after.name, after);
        this.onOtherTags(before, after);
      }
      this.saveTagsLater();
      return;
    }
    // The listeners cause a save of all members, which includes these tags.
    this.unsavedTags.clear();
    // Only a call of `list` notices that a member's restart has ended. The listeners may call it much later, when the
    // member has changed again, so call it now.
    this.list();
    this.notify();
  }

  /**
   * Whether the plugin can ignore this change: only tags differ that it does not follow. That holds only for another
   * live member for which `list` uses no saved data.
   */
  private differInOtherTags(before: PluginMember, after: PluginMember): boolean {
    const { name, status, tags } = after;
    const usesSaved = this.isWaiting || this.restarts.has(name) || this.unfetched.has(name);
    if (usesSaved || status !== "alive" || name === this.self().name) return false;
    const keys = Object.keys({ ...before.tags, ...tags }).filter((key) => before.tags[key] !== tags[key]);
    if (keys.length === 0 || keys.some((key) => isBuiltInTag(key) || this.followsTag(key))) return false;
    return isDeepStrictEqual({ ...before, tags }, after);
  }

  private saveTags(): Promise<void> {
    return this.enqueueWrite(async (file) => {
      const members = [...this.unsavedTags.values()];
      this.unsavedTags.clear();
      if (members.length > 0 && !(await file.appendTags(members))) await file.write(this.toSave());
    });
  }

  private enqueueWrite(write: (file: MembersFile) => Promise<void>): Promise<void> {
    return this.saves.run(async () => {
      try {
        if (this.file !== undefined) await write(this.file);
      } catch (error) {
        if (!this.hasWarned) this.context.logger.warn(`cannot save the members for a restart: ${messageOf(error)}`);
        this.hasWarned = true;
      }
    });
  }

  private expectToReturn(members: readonly PluginMember[]): void {
    for (const member of members) {
      this.restarts.begin(member);
      this.expected.set(member.name, member);
    }
    this.context.scheduler.after(unseenMsMax, () => {
      if (this.expected.size === 0) return;
      for (const name of this.expected.keys()) this.restarts.end(name);
      this.expected.clear();
      this.notify();
    });
  }

  private notify(): void {
    for (const listener of this.listeners) listener();
  }

  /** The operator has limited the use of saved members, and that time is over. */
  private get hasStartWaitExpired(): boolean {
    return this.isTimeUp && this.startWaitMs !== undefined;
  }

  private listSavedExcept(members: readonly PluginMember[]): readonly PluginMember[] {
    const names = new Set(members.map(({ name }) => name));
    return (this.saved.members ?? []).filter(({ name }) => !names.has(name));
  }

  private toSave(): SavedMembers {
    const files = Object.fromEntries(this.digests);
    const self = this.list().find(({ name }) => name === this.self().name)!;
    const restart = isRestarting(self) ? { atMs: Date.now(), self } : undefined;
    if (this.isWaiting) return { ...this.saved, restart, files: { ...this.saved.files, ...files } };
    // If a pool keeps an unseen member, save it as "failed". The next start then does not write it into files as
    // alive, but can test whether its services still answer.
    const unmet = this.listUnseen().flatMap((one) =>
      this.failOpenNames.has(one.name) ? { ...one, status: "failed" as const } : [],
    );
    const members = [...this.list().filter((one) => one.name !== self.name), ...unmet];
    return { members, restart, files };
  }
}
