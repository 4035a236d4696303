/** Keeps which alerts one receiver has, and sends what it lacks until it gives a final answer. Times are since 1970. */

import { randomUUID } from "node:crypto";
import * as v from "valibot";
import { backoffMs } from "../../../base/limits/backoff.ts";
import { plural } from "../../../base/text/plural.ts";
import { type Alert, type AlertState, noticeSchema, type OutageNotice } from "./alerts.ts";
import type { WebhookTarget } from "./target.ts";

/** Members can announce any number of services. Beyond this, the oldest posts are dropped. */
const postsMax = 4_096;

const postSchema = v.object({
  id: v.string(),
  subject: v.string(),
  atMs: v.number(),
  notice: noticeSchema,
  /** The result of the last attempt, if there was one. */
  failure: v.optional(v.picklist(["denied", "other"])),
});

export const outboxSchema = v.object({
  /** When each open alert was last raised for this receiver, by subject. It has accepted those that it does not lack. */
  raised: v.array(v.tuple([v.string(), v.number()])),
  lacks: v.array(postSchema),
  retryAtMs: v.number(),
});

export type SavedOutbox = v.InferOutput<typeof outboxSchema>;
type Post = v.InferOutput<typeof postSchema>;

export class Outbox {
  private readonly target: WebhookTarget;
  private readonly raised: Map<string, number>;
  private lacks: Post[];
  /** `dueMs` is Infinity while the post is in the delivery's queue. */
  private readonly tries = new WeakMap<Post, { readonly attempts: number; dueMs: number }>();
  private lastMs = Number.NEGATIVE_INFINITY;

  constructor(target: WebhookTarget, saved?: SavedOutbox) {
    this.target = target;
    this.raised = new Map(saved?.raised);
    this.lacks = saved?.lacks ?? [];
    target.delivery.retryAtMs = Math.min(saved?.retryAtMs ?? 0, Date.now() + target.delivery.pauseMsMax);
  }

  get saved(): SavedOutbox {
    return { raised: [...this.raised], lacks: this.lacks, retryAtMs: this.target.delivery.retryAtMs };
  }

  /** The number of posts that wait outside the delivery's queue. */
  get postponed(): number {
    return this.lacks.filter((post) => this.tries.get(post)?.dueMs !== Infinity).length;
  }

  /** Whether the last attempt at a waiting alert has failed. */
  get isFailing(): boolean {
    return this.lacks.some(({ failure }) => failure !== undefined);
  }

  /** Describes the alerts that a failure holds up, if there are any. */
  get backlog(): string | undefined {
    const { name, problem, retryAtMs } = this.target.delivery;
    const isPaused = Date.now() < retryAtMs;
    if (this.lacks.length === 0 || !(this.isFailing || isPaused || problem)) return undefined;
    const pause = isPaused ? `, and has asked for a pause until ${new Date(retryAtMs).toISOString()}` : "";
    return `${name} has ${plural(this.lacks.length, "waiting alert")}${pause}`;
  }

  /** Compares the alerts with what the receiver has. With a `repeatMs` of 0, nothing is repeated. */
  update({ open, recovered }: AlertState, repeatMs: number, nowMs: number): void {
    this.followClock(nowMs);
    this.dropDenied(open);
    for (const notice of recovered)
      if (this.raised.has(notice.service) && this.target.wants(notice)) this.add(notice.service, notice, nowMs);
    const subjects = new Set(open.map(({ subject }) => subject));
    for (const subject of this.raised.keys()) if (!subjects.has(subject)) this.raised.delete(subject);
    for (const alert of open) this.raise(alert, repeatMs || Infinity, nowMs);
  }

  /** Queues the first post of each subject, so that the end of an outage never overtakes its beginning. */
  send(nowMs: number, answered: () => void): void {
    if (nowMs < this.target.delivery.retryAtMs) return;
    const subjects = new Set<string>();
    for (const post of this.lacks) {
      if (!subjects.has(post.subject) && this.isDue(post, nowMs)) this.queue(post, answered);
      subjects.add(post.subject);
    }
  }

  /**
   * Discord restricts an address that keeps posting to a deleted webhook, so that denial is not followed by a retry. The
   * alert still waits, so that the doctor and the heartbeat show that no one has got it, even after a restart.
   */
  private isDue(post: Post, nowMs: number): boolean {
    if (post.failure === "denied" && this.target.delivery.isDeleted) return false;
    return nowMs >= (this.tries.get(post)?.dueMs ?? 0);
  }

  /** If the clock was set back, moves all times back with it, so that no alert waits longer. */
  private followClock(nowMs: number): void {
    const backMs = this.lastMs - nowMs;
    this.lastMs = nowMs;
    if (backMs <= 0) return;
    this.target.delivery.retryAtMs -= backMs;
    for (const [subject, atMs] of this.raised) this.raised.set(subject, atMs - backMs);
    for (const tried of this.lacks.flatMap((post) => this.tries.get(post) ?? [])) tried.dueMs -= backMs;
  }

  /** A denied alert is tried again only while its outage lasts. */
  private dropDenied(open: readonly Alert[]): void {
    const lasting = new Set(open.flatMap(({ isRetired, subject }) => (isRetired ? [] : subject)));
    const isOver = (post: Post) =>
      post.failure === "denied" && !lasting.has(post.subject) && this.tries.get(post)?.dueMs !== Infinity;
    for (const { subject } of this.lacks.filter(isOver))
      this.target.delivery.drop(`it was refused until the outage of ${subject} ended`);
    this.lacks = this.lacks.filter((post) => !isOver(post));
  }

  private raise({ isNew, isObsolete, notice, repeats, subject }: Alert, repeatMs: number, nowMs: number): void {
    const isLacking = () => this.lacks.some((post) => post.subject === subject);
    if (isObsolete && isLacking()) this.withdraw(subject);
    if (notice === undefined || !this.target.wants(notice)) return;
    const raisedMs = isNew ? undefined : this.raised.get(subject);
    if (raisedMs !== undefined && (!repeats || nowMs - raisedMs < repeatMs || isLacking())) return;
    // Only the last outage of a service is kept.
    this.withdraw(subject);
    this.raised.set(subject, nowMs);
    const isReminder = raisedMs !== undefined && notice.kind === "service-down";
    this.add(subject, isReminder ? { ...notice, isReminder } : notice, nowMs);
  }

  private add(subject: string, notice: OutageNotice, atMs: number): void {
    if (this.lacks.push({ id: randomUUID(), subject, atMs, notice }) > postsMax) this.lacks.shift();
  }

  private withdraw(subject: string): void {
    this.raised.delete(subject);
    this.lacks = this.lacks.filter((post) => post.subject !== subject);
  }

  private queue(post: Post, answered: () => void): void {
    const earlier = this.tries.get(post)?.attempts ?? 0;
    this.tries.set(post, { attempts: earlier, dueMs: Infinity });
    const settled = (isFinal: boolean, attempts: number): void => {
      const { retryMaxMs, retryMinMs } = this.target.options;
      const waitMs = post.failure === "denied" ? backoffMs(attempts - 1, retryMinMs, retryMaxMs) : retryMaxMs;
      this.tries.set(post, { attempts, dueMs: Date.now() + waitMs });
      if (!isFinal) return;
      this.lacks = this.lacks.filter((other) => other !== post);
      // A repeat is timed from the arrival, so that it does not directly follow a late post.
      if (this.raised.has(post.subject)) this.raised.set(post.subject, Date.now());
      answered();
    };
    const failed = (isDenied: boolean): void => {
      post.failure = isDenied ? "denied" : "other";
    };
    const outlastsDenial = post.notice.kind === "service-down";
    this.target.send(post.notice, post.atMs, { id: post.id, attempts: earlier, outlastsDenial, failed, settled });
  }
}
