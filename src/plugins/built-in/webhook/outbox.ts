/**
 * The alerts of one receiver: which it has been sent, and which are still pending. A pending alert is posted again and
 * again, even across restarts, until the receiver accepts it or it is outdated. All times are milliseconds since
 * 1970.
 */

import { randomUUID } from "node:crypto";
import * as v from "valibot";
import { backoffMs } from "../../../base/limits/backoff.ts";
import { plural } from "../../../base/text/plural.ts";
import { type Alert, type AlertState, noticeSchema, type OutageNotice } from "./alerts.ts";
import type { WebhookTarget } from "./target.ts";

/** The most pending posts. Members can announce any number of services, so beyond this limit the oldest are dropped. */
const postsMax = 4_096;
/** An alert that has waited this long counts as held up, even if the posts before it are accepted. */
const lateMs = 30_000;
/**
 * A denied alert is retried for at least this long, even if its outage is over. By then, the pause of the heartbeat has
 * warned the operator. Without a limit, a receiver that never accepts "up again" would stop the heartbeat for ever.
 */
const deniedMsMin = 3_600_000;

const postSchema = v.object({
  id: v.string(),
  subject: v.string(),
  atMs: v.number(),
  notice: noticeSchema,
  /** The result of the last attempt, if there was one. */
  failure: v.optional(v.picklist(["denied", "other"])),
});

export const outboxSchema = v.object({
  /** For the subject of each open alert: when the alert was last raised for this receiver. */
  raised: v.array(v.tuple([v.string(), v.number()])),
  /** The pending posts. The key keeps the name under which released versions save them. */
  lacks: v.array(postSchema),
  retryAtMs: v.number(),
});

export type SavedOutbox = v.InferOutput<typeof outboxSchema>;
type AlertPost = v.InferOutput<typeof postSchema>;

export class Outbox {
  private readonly target: WebhookTarget;
  private readonly raisedAtMs: Map<string, number>;
  private pending: AlertPost[];
  /**
   * The attempts at each pending post, and when the next is due. `dueMs` is Infinity while the delivery has the post.
   */
  private readonly attempts = new WeakMap<AlertPost, { readonly attempts: number; dueMs: number }>();
  private lastMs = Number.NEGATIVE_INFINITY;

  constructor(target: WebhookTarget, saved?: SavedOutbox) {
    this.target = target;
    this.raisedAtMs = new Map(saved?.raised);
    this.pending = saved?.lacks ?? [];
    target.delivery.retryAtMs = Math.min(saved?.retryAtMs ?? 0, Date.now() + target.delivery.pauseMsMax);
  }

  get saved(): SavedOutbox {
    return { raised: [...this.raisedAtMs], lacks: this.pending, retryAtMs: this.target.delivery.retryAtMs };
  }

  /** The number of posts that wait outside the delivery's queue. */
  get postponedCount(): number {
    return this.pending.filter((post) => this.attempts.get(post)?.dueMs !== Infinity).length;
  }

  /** Whether the receiver's filters let alerts through. Its filter `tags` can exclude this node. */
  get wantsAlerts(): boolean {
    return this.target.wants({ kind: "service-down", service: "", cause: "" });
  }

  /** Describes the alerts that have failed, or that other posts or a pause hold up, if there are any. */
  get backlog(): string | undefined {
    const { name, problem, retryAtMs } = this.target.delivery;
    const isPaused = Date.now() < retryAtMs;
    const isHeldUp = ({ atMs, failure }: AlertPost) => failure || problem || isPaused || Date.now() - atMs >= lateMs;
    if (!this.pending.some(isHeldUp)) return undefined;
    const pause = isPaused ? `, and has asked for a pause until ${new Date(retryAtMs).toISOString()}` : "";
    return `${name} has ${plural(this.pending.length, "waiting alert")}${pause}`;
  }

  /**
   * Adds a pending post for each new alert, each due reminder, and each end of an outage that was raised for this
   * receiver. With a `repeatMs` of 0, there are no reminders.
   */
  update({ open, recovered }: AlertState, repeatMs: number, nowMs: number): void {
    this.adjustToClockChange(nowMs);
    for (const notice of recovered)
      if (this.raisedAtMs.has(notice.service) && this.target.wants(notice)) this.addPost(notice.service, notice, nowMs);
    const subjects = new Set(open.map(({ subject }) => subject));
    for (const subject of this.raisedAtMs.keys()) if (!subjects.has(subject)) this.raisedAtMs.delete(subject);
    for (const alert of open) this.raiseAlert(alert, repeatMs || Infinity, nowMs);
    this.dropDenied(open, nowMs);
  }

  /**
   * Passes the due posts to the delivery, but only the oldest of each subject. Otherwise "up again" could arrive before
   * the "down" that it ends. `answered` is called when the receiver has accepted a post.
   */
  send(nowMs: number, answered: () => void): void {
    if (nowMs < this.target.delivery.retryAtMs) return;
    const subjects = new Set<string>();
    for (const post of this.pending) {
      if (!subjects.has(post.subject) && this.isDue(post, nowMs)) this.queuePost(post, answered);
      subjects.add(post.subject);
    }
  }

  /**
   * Whether to try a post now. A post to a deleted Discord webhook is not retried, because Discord blocks an address
   * that keeps doing that. The post stays pending, so that the doctor and the heartbeat show that nobody has got the
   * alert, even after a restart.
   */
  private isDue(post: AlertPost, nowMs: number): boolean {
    if (post.failure === "denied" && this.target.delivery.isDeleted) return false;
    return nowMs >= (this.attempts.get(post)?.dueMs ?? 0);
  }

  /** If the clock was set back, moves all times back with it, so that no alert waits longer. */
  private adjustToClockChange(nowMs: number): void {
    const backMs = this.lastMs - nowMs;
    this.lastMs = nowMs;
    if (backMs <= 0) return;
    this.target.delivery.retryAtMs -= backMs;
    for (const [subject, atMs] of this.raisedAtMs) this.raisedAtMs.set(subject, atMs - backMs);
    for (const tried of this.pending.flatMap((post) => this.attempts.get(post) ?? [])) tried.dueMs -= backMs;
  }

  /**
   * Drops the posts that the receiver has denied, for example with 400, once their problem is over. If the "up again"
   * of the same outage waits behind such a post, the post is dropped immediately. Otherwise it stays for `deniedMsMin`.
   */
  private dropDenied(open: readonly Alert[], nowMs: number): void {
    const lasting = new Set(open.flatMap(({ isRetired, subject }) => (isRetired ? [] : subject)));
    const latest = new Map(this.pending.map((post) => [post.subject, post]));
    const isOver = (post: AlertPost) =>
      post.failure === "denied" &&
      !lasting.has(post.subject) &&
      (latest.get(post.subject) !== post || nowMs - post.atMs >= deniedMsMin) &&
      this.attempts.get(post)?.dueMs !== Infinity;
    for (const { notice } of this.pending.filter(isOver))
      this.target.delivery.drop(`the receiver has refused ${notice.kind} for ${notice.service}, which is now outdated`);
    this.pending = this.pending.filter((post) => !isOver(post));
  }

  private raiseAlert({ isNew, isObsolete, notice, repeats, subject }: Alert, repeatMs: number, nowMs: number): void {
    const isPending = () => this.pending.some((post) => post.subject === subject);
    if (isObsolete && isPending()) this.withdrawAlert(subject);
    if (notice === undefined || !this.target.wants(notice)) return;
    const raisedMs = isNew ? undefined : this.raisedAtMs.get(subject);
    if (raisedMs !== undefined && (!repeats || nowMs - raisedMs < repeatMs || isPending())) return;
    // Drop the pending posts about an earlier outage of this service. A receiver that has been unreachable gets only
    // the latest outage, and not the whole history.
    this.withdrawAlert(subject);
    this.raisedAtMs.set(subject, nowMs);
    const isReminder = raisedMs !== undefined && notice.kind === "service-down";
    this.addPost(subject, isReminder ? { ...notice, isReminder } : notice, nowMs);
  }

  private addPost(subject: string, notice: OutageNotice, atMs: number): void {
    if (this.pending.push({ id: randomUUID(), subject, atMs, notice }) <= postsMax) return;
    this.pending.shift();
    this.target.delivery.drop(`more than ${postsMax} alerts wait, the oldest is dropped`);
  }

  private withdrawAlert(subject: string): void {
    this.raisedAtMs.delete(subject);
    this.pending = this.pending.filter((post) => post.subject !== subject);
  }

  private queuePost(post: AlertPost, answered: () => void): void {
    const earlier = this.attempts.get(post)?.attempts ?? 0;
    this.attempts.set(post, { attempts: earlier, dueMs: Infinity });
    const onSettled = (isTaken: boolean, attempts: number): void => {
      const { retryMaxMs, retryMinMs } = this.target.options;
      const waitMs = post.failure === "denied" ? backoffMs(attempts - 1, retryMinMs, retryMaxMs) : retryMaxMs;
      this.attempts.set(post, { attempts, dueMs: Date.now() + waitMs });
      if (!isTaken) return;
      this.pending = this.pending.filter((other) => other !== post);
      // Count the time until the next reminder from now. If the post has arrived late, a reminder could otherwise
      // follow it immediately.
      if (this.raisedAtMs.has(post.subject)) this.raisedAtMs.set(post.subject, Date.now());
      answered();
    };
    const onFailure = (isDenied: boolean): void => {
      post.failure = isDenied ? "denied" : "other";
    };
    this.target.queueAlert(post.notice, post.atMs, {
      id: post.id,
      attempts: earlier,
      wasDenied: post.failure === "denied",
      onFailure,
      onSettled,
    });
  }
}
