import * as v from "valibot";
import { toJson } from "../json.ts";
import type { Standing } from "../page/standing.ts";
import type { Outage, ServicePast, Span } from "../page/strip.ts";
import { outage, span } from "../schemas.ts";
import type { DataDirectory } from "./data-directory.ts";
import { historyLimits } from "./history.ts";
import type { RecordFile } from "./record-file.ts";

/** A longer gap between two calls of `look` counts as not watched, such as while the machine was suspended. */
const gapMsMax = 15_000;
/** The end of the watched time is saved this often. So a crash makes at most this much time unknown. */
const saveEveryMs = { usually: 60_000, duringOutage: 2_000 };
/** A service without instances counts as retired after this time. */
const goneMsMax = 86_400_000;
/** Bounds the size of the log, because members can announce any number of services, and these can fail often. */
const limits = { outagesOfService: 100, goneServices: 1_000, spans: 1_000, causeLength: 300 };

const outageRecord = v.union([
  v.object({ watched: span }),
  v.object({ service: v.string(), sinceMs: v.number(), outages: v.array(outage) }),
]);

type Entry = { sinceMs: number; outages: Outage[] };
type Verdict = Pick<Standing, "state" | "cause">;

const gone: Verdict = { state: "down", cause: "it has no instance" };

/**
 * Records the outages of each service, in which it served no client. It also records the time spans in which the
 * dashboard was watching. Nothing is known about other times.
 */
export class OutageLog {
  private readonly file: RecordFile | undefined;
  private readonly services = new Map<string, Entry>();
  private spans: Span[] = [];
  private isWatching = false;
  private savedMs = 0;

  constructor(directory?: DataDirectory) {
    this.file = directory?.open("outages", () => [
      ...this.spans.map((watched) => toJson({ watched })),
      ...[...this.services].map(([service, entry]) => toJson({ service, ...entry })),
    ]);
    for (const record of this.file?.read(outageRecord) ?? []) {
      if ("watched" in record) this.keepSpan(record.watched);
      else this.services.set(record.service, { sinceMs: record.sinceMs, outages: record.outages });
    }
    // A damaged line may have recorded an outage, so no past time counts as watched.
    if (this.file?.wasDamaged) this.spans = [];
    this.cutOutages();
  }

  /** The time spans in which the dashboard was watching, the oldest first. */
  get watched(): readonly Span[] {
    return this.spans;
  }

  /** Returns the services with their outages, the oldest first. Outages that ended before `sinceMs` are omitted. */
  list(sinceMs: number): Omit<ServicePast, "deploys">[] {
    return [...this.services].map(([name, entry]) => ({
      name,
      sinceMs: entry.sinceMs,
      outages: entry.outages.filter(({ untilMs = Infinity }) => untilMs >= sinceMs),
    }));
  }

  /** Records the current state of all services. Call it about every second. */
  look(verdicts: ReadonlyMap<string, Verdict>, nowMs: number): void {
    const passedMs = nowMs - (this.spans.at(-1)?.untilMs ?? 0);
    if (passedMs < 0 || passedMs > gapMsMax) this.pause();
    const isFirstLook = !this.isWatching;
    const hasOutage = [...this.services].some(([name, { outages }]) => verdicts.has(name) && isOpen(outages.at(-1)));
    this.extendWatch(nowMs, hasOutage ? saveEveryMs.duringOutage : saveEveryMs.usually);
    for (const [name, { state }] of verdicts) {
      if (this.services.has(name) || state === "starting") continue;
      this.services.set(name, { sinceMs: nowMs, outages: [] });
      this.save(name);
    }
    for (const name of this.services.keys()) this.follow(name, verdicts.get(name) ?? gone, nowMs, isFirstLook);
    this.forgetGone(verdicts, nowMs);
  }

  /** Ends the watched time span. Call it when the state of the cluster is unknown, and at shutdown. */
  pause(): void {
    if (!this.isWatching) return;
    this.isWatching = false;
    this.file?.append(toJson({ watched: this.spans.at(-1) }));
    this.cutOutages();
  }

  private extendWatch(nowMs: number, unsavedMsMax: number): void {
    const watched = { fromMs: this.isWatching ? this.spans.at(-1)!.fromMs : nowMs, untilMs: nowMs };
    this.keepSpan(watched);
    if (this.isWatching && nowMs - this.savedMs < unsavedMsMax) return;
    this.isWatching = true;
    this.savedMs = nowMs;
    this.spans = this.spans.filter(({ untilMs }) => untilMs >= nowMs - historyLimits.ageMsMax).slice(-limits.spans);
    this.file?.append(toJson({ watched }));
  }

  private keepSpan(watched: Span): void {
    if (this.spans.at(-1)?.fromMs === watched.fromMs) this.spans.pop();
    this.spans.push(watched);
  }

  private follow(name: string, { cause, state }: Verdict, nowMs: number, isFirstLook: boolean): void {
    const entry = this.services.get(name)!;
    const last = entry.outages.at(-1);
    const open = last?.untilMs === undefined ? last : undefined;
    const isPlanned = state === "maintenance";
    const isOut = isPlanned || state === "down" || state === "starting";
    if (isOut ? open?.isPlanned === isPlanned : open === undefined) return;
    if (open)
      entry.outages.splice(-1, 1, { ...open, untilMs: nowMs, isPartial: open.isPartial || state === "unknown" });
    if (isOut) {
      const isPartial = isFirstLook || entry.sinceMs === nowMs;
      entry.outages.push({ fromMs: nowMs, cause: cause.slice(0, limits.causeLength), isPlanned, isPartial });
    }
    dropOldOutages(entry, nowMs);
    this.save(name);
  }

  /** Ends the open outages at the time of the last `look`, because their further course is unknown. */
  private cutOutages(): void {
    const lastLookMs = this.spans.at(-1)?.untilMs ?? 0;
    for (const [name, { outages }] of this.services) {
      const last = outages.at(-1);
      if (last === undefined || last.untilMs !== undefined) continue;
      outages.splice(-1, 1, { ...last, untilMs: Math.max(last.fromMs, lastLookMs), isPartial: true });
      this.save(name);
    }
  }

  private forgetGone(present: ReadonlyMap<string, Verdict>, nowMs: number): void {
    const absent = [...this.services].filter(([name]) => !present.has(name));
    const retired = absent.filter(
      ([, { outages }], at) => at < absent.length - limits.goneServices || nowMs - goneSinceMs(outages) >= goneMsMax,
    );
    for (const [name] of retired) this.services.delete(name);
    if (retired.length > 0) this.file?.rewrite();
  }

  private save(service: string): void {
    this.file?.append(toJson({ service, ...this.services.get(service) }));
  }
}

function isOpen(outage: Outage | undefined): boolean {
  return outage !== undefined && outage.untilMs === undefined && !outage.isPlanned;
}

/**
 * Returns the time at which a service lost its last instance. Each pause in watching splits that outage into parts, so
 * the result is the start of the first part.
 */
function goneSinceMs(outages: readonly Outage[]): number {
  const first = outages.findLastIndex((one, at) => at === 0 || one.cause !== gone.cause || !one.isPartial);
  return outages[first]?.fromMs ?? 0;
}

/** Drops the outages that are too old or too many. All time up to a dropped outage's end then counts as unknown. */
function dropOldOutages(entry: Entry, nowMs: number): void {
  const isOld = ({ untilMs = nowMs }: Outage) => untilMs < nowMs - historyLimits.ageMsMax;
  while (entry.outages.length > limits.outagesOfService || entry.outages.some(isOld))
    entry.sinceMs = entry.outages.shift()!.untilMs ?? nowMs;
}
