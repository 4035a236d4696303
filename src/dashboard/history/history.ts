import * as v from "valibot";
import { replaceInstanceKeys } from "../../services/instances.ts";
import { toJson } from "../http/json.ts";
import { factsOfReleasedEvent } from "../runs/run-facts.ts";
import { type ClusterEvent, describeEvent, isMemberEvent, membersIn, toSentence } from "../shared/cluster-event.ts";
import { withoutColours } from "../shared/control-characters.ts";
import { describeCheck, describeRow, splitIntoRows } from "../shared/event-row.ts";
import { describeRunRow } from "../shared/run-texts.ts";
import { historyEvent } from "../shared/schemas.ts";
import { listTagChanges } from "../shared/tag-changes.ts";
import type { DataDirectory } from "./data-directory.ts";
import type { RecordFile } from "./record-file.ts";

/** Each topic has its own limit, so that routine events never push out failures. */
export const topics = ["failures", "health", "members", "messages", "runs", "instances"] as const;
export type Topic = (typeof topics)[number];

export const historyLimits = { topicBytesMax: 4_000_000, ageMsMax: 30 * 86_400_000 };
/**
 * When old events are dropped, those that would expire within this time are dropped too. So expiry rewrites a file at
 * most once in this time.
 */
const expiryStepMs = 3_600_000;

/** Selects events. Absent parts match all events. */
export interface HistoryFilter {
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  /** Only the events before the event with this number match. */
  readonly before?: number | undefined;
  readonly topic?: readonly Topic[] | undefined;
  readonly kind?: readonly string[] | undefined;
  readonly member?: string | undefined;
  /** Text to find in a name, a payload, a description or the output of a check, in any letter case. */
  readonly text?: string | undefined;
}

/** An event, ready to be searched and sent. */
export interface HistoryEntry {
  readonly number: number;
  readonly timeMs: number;
  readonly kind: string;
  readonly members: readonly string[];
  readonly words: string;
  /** Empty unless the event is of a run. */
  readonly runId: string;
  /** The JSON of `{ number, event }`. */
  readonly json: string;
}

interface TopicLog {
  readonly entries: HistoryEntry[];
  readonly file: RecordFile | undefined;
  bytes: number;
  /** Events up to this time were dropped. */
  droppedMs: number;
}

export const historyRecord = v.union([
  v.object({ number: v.number(), event: historyEvent }),
  v.object({ droppedMs: v.number(), event: v.exactOptional(v.never()) }),
]);

/** The events of the past, bounded by size and age. They are in memory, with a copy on disk if there is a directory. */
export class History {
  private readonly logs = new Map<Topic, TopicLog>();
  private readonly limits: typeof historyLimits;
  private lastNumber = 0;
  private amendments = 0;

  constructor(directory?: DataDirectory, limits = historyLimits) {
    this.limits = limits;
    for (const topic of topics) {
      const snapshot = () => [toJson({ droppedMs: log.droppedMs }), ...log.entries.map(({ json }) => json)];
      const log: TopicLog = {
        entries: [],
        bytes: 0,
        droppedMs: 0,
        file: directory?.open(`history-${topic}`, snapshot),
      };
      this.logs.set(topic, log);
      for (const record of log.file?.read(historyRecord) ?? []) {
        if (record.event !== undefined) this.storeEvent(log, record.number, withFacts(record.event));
        else log.droppedMs = record.droppedMs;
      }
      if (log.file?.wasDamaged) log.droppedMs = Date.now();
    }
  }

  /** A counter that grows each time an event is amended. */
  get revision(): number {
    return this.amendments;
  }

  add(topic: Topic, event: ClusterEvent): number {
    const log = this.logs.get(topic)!;
    const { json, number } = this.storeEvent(log, this.lastNumber + 1, event);
    log.file?.append(json);
    return number;
  }

  /**
   * Replaces an event, unless it was dropped. This lets an event be saved before a check's output is known. The file
   * gets a second record with the same number.
   */
  amend(number: number, event: ClusterEvent): void {
    const log = [...this.logs.values()].find(({ entries }) => entries.some((entry) => entry.number === number));
    if (log === undefined) return;
    const { json } = this.storeEvent(log, number, event);
    this.amendments += 1;
    log.file?.append(json);
  }

  /** Drops old events, also from the disk. */
  expire(nowMs: number): void {
    const limitMs = nowMs - this.limits.ageMsMax;
    for (const log of this.logs.values()) {
      if ((log.entries[0]?.timeMs ?? nowMs) >= limitMs) continue;
      dropWhile(log, ({ timeMs }) => timeMs < limitMs + expiryStepMs);
      log.file?.rewrite();
    }
  }

  /**
   * Returns the events sorted by time, the newest first. Numbers are not always in the order of time, because an event
   * such as a run's start can be added late. So `before` does not compare numbers: it selects the events that follow
   * the event with that number in this list.
   */
  list({ before, ...choice }: HistoryFilter): readonly HistoryEntry[] {
    const found = this.find(choice).toSorted(newestFirst);
    if (before === undefined) return found;
    const last = this.logsOf({})
      .flatMap(({ entries }) => entries)
      .find(({ number }) => number === before);
    return found.filter((entry) => (last ? newestFirst(last, entry) < 0 : entry.number < before));
  }

  /** Returns the events in the order in which they were added, the last one first. */
  find(choice: HistoryFilter, keeps: (entry: HistoryEntry) => boolean = () => true): readonly HistoryEntry[] {
    const { before = Infinity, kind, member, since = -Infinity, until = Infinity } = choice;
    const text = choice.text?.trim().toLowerCase() ?? "";
    const isChosen = (entry: HistoryEntry): boolean =>
      keeps(entry) &&
      entry.number < before &&
      entry.timeMs >= since &&
      entry.timeMs <= until &&
      (kind === undefined || kind.includes(entry.kind)) &&
      (member === undefined || entry.members.includes(member)) &&
      entry.words.includes(text);
    return this.logsOf(choice)
      .flatMap(({ entries }) => entries.filter(isChosen))
      .sort((one, other) => other.number - one.number);
  }

  /** Like `find`, but returns the parsed events. */
  events(choice: HistoryFilter, keeps?: (entry: HistoryEntry) => boolean): ClusterEvent[] {
    return this.find(choice, keeps).map(({ json }) => JSON.parse(json).event);
  }

  /** The time up to which chosen events may have been dropped. Undefined if none were. */
  droppedMs(choice: HistoryFilter): number | undefined {
    const timeMs = Math.max(...this.logsOf(choice).map(({ droppedMs }) => droppedMs));
    return timeMs > 0 && timeMs >= (choice.since ?? 0) ? timeMs : undefined;
  }

  private logsOf({ topic = topics }: HistoryFilter): readonly TopicLog[] {
    return [...new Set(topic)].map((one) => this.logs.get(one)!);
  }

  private storeEvent(log: TopicLog, number: number, event: ClusterEvent): HistoryEntry {
    const words = listSearchableTexts(event).join("\n").toLowerCase();
    const { kind, timeMs } = event;
    const runId = event.kind === "run" ? event.id : "";
    const entry = { number, timeMs, kind, runId, members: membersIn(event), words, json: toJson({ number, event }) };
    this.lastNumber = Math.max(this.lastNumber, number);
    const place = log.entries.findLastIndex((one) => one.number < number) + 1;
    const [old] = log.entries.splice(place, Number(log.entries[place]?.number === number), entry);
    log.bytes -= Buffer.byteLength(old?.json ?? "");
    log.bytes += Buffer.byteLength(entry.json);
    // A full log drops a tenth of its size at once, because each drop moves all remaining entries.
    const { topicBytesMax } = this.limits;
    if (log.bytes > topicBytesMax) dropWhile(log, () => log.bytes > 0.9 * topicBytesMax);
    return entry;
  }
}

function withFacts(event: v.InferOutput<typeof historyEvent>): ClusterEvent {
  return event.kind === "run" ? { ...event, facts: event.facts ?? factsOfReleasedEvent(event) } : event;
}

function newestFirst(one: HistoryEntry, other: HistoryEntry): number {
  return other.timeMs - one.timeMs || other.number - one.number;
}

/** Returns the texts of an event that a search looks in: its sentence, its rows on the page, and its raw tag changes. */
function listSearchableTexts(event: ClusterEvent): readonly string[] {
  const described = describeEvent(event);
  const words = [toSentence(described), described.payload ?? ""];
  if (event.kind === "run") {
    const row = describeRunRow(event);
    words.push(toSentence(row), row.payload);
  }
  if (!isMemberEvent(event)) return words;
  const { checks = [], kind, members, tagChanges } = event;
  // The page omits the ID of an instance if that is its member's only instance of the service.
  const omitIds = (text: string) => replaceInstanceKeys(text, (_, service) => service);
  const rows = splitIntoRows(event).map((row) => toSentence(describeRow(row, omitIds)));
  const ofChecks = checks.flatMap((check) =>
    [check.name, omitIds(check.name)].map((name) => describeCheck({ ...check, name }, members.length > 1)),
  );
  if (tagChanges) words.push(`${kind === "member-update" ? "changed tags: " : ""}${listTagChanges(tagChanges)}`);
  return [...new Set([...words, ...rows, ...ofChecks])].map(withoutColours);
}

function dropWhile(log: TopicLog, isDropped: (oldest: HistoryEntry) => boolean): void {
  let count = 0;
  for (const entry of log.entries) {
    if (!isDropped(entry)) break;
    count += 1;
    log.bytes -= Buffer.byteLength(entry.json);
    log.droppedMs = entry.timeMs;
  }
  log.entries.splice(0, count);
}
