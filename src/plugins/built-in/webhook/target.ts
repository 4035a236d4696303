import { createHash } from "node:crypto";
import { compileMemberFilter } from "../../../base/cluster/member-filter.ts";
import type { PluginContext } from "../../plugin.ts";
import { Delivery, type DeliveryDeps, type KeptPost } from "./delivery.ts";
import { choosesOutages, readChoices } from "./event-choice.ts";
import { type Notice, renderJson, renderSentence } from "./notices.ts";
import type { TargetOptions, WebhookOptions } from "./options.ts";
import { postByHttp } from "./post.ts";

/** The time limit for sending the remaining posts when the agent ends, such as the post that this node has left. */
export const closeMsMax = 3000;

/** A URL with its filters. */
export class WebhookTarget {
  readonly delivery: Delivery;
  readonly options: TargetOptions;
  private readonly context: PluginContext<WebhookOptions>;
  private readonly choices: ReturnType<typeof readChoices>;
  private readonly tags: ReturnType<typeof compileMemberFilter>;

  constructor(options: TargetOptions, context: PluginContext<WebhookOptions>, changed: () => void) {
    this.options = options;
    this.context = context;
    this.choices = readChoices(options.events);
    this.tags = compileMemberFilter({ tags: options.tags }, "whole");
    this.delivery = new Delivery(options, { ...deliveryDeps(context), changed });
  }

  get wantsOutages(): boolean {
    return choosesOutages(this.options.events);
  }

  /** Identifies the receiver in the saved state, which must not contain its URL. */
  get key(): string {
    const { options } = this;
    const twins = this.context.options.urls.filter(({ url }) => url === options.url);
    return createHash("sha256")
      .update(`${twins.indexOf(options)} ${options.url}`)
      .digest("hex");
  }

  wants(notice: Notice): boolean {
    return this.narrow(notice) !== undefined;
  }

  /** Queues an alert. `atMs` is when it was raised. */
  send(notice: Notice, atMs: number, kept: KeptPost): void {
    this.delivery.push(notice.kind, this.renderer(notice, atMs), kept);
  }

  offer(notice: Notice): void {
    const wanted = this.narrow(notice);
    if (wanted !== undefined) this.delivery.push(wanted.kind, this.renderer(wanted));
  }

  /** Posts a test message once, bypassing the queue. Resolves to the delivery, whose `problem` shows a failure. */
  async test(): Promise<Delivery> {
    const delivery = new Delivery(this.options, { ...deliveryDeps(this.context), changed: () => undefined });
    delivery.push("test", this.renderer({ kind: "test", node: this.context.members.self().name }));
    await delivery.close(this.options.timeoutMs + closeMsMax);
    return delivery;
  }

  private renderer(notice: Notice, atMs = Date.now()): (id: string) => string {
    const at = new Date(atMs).toISOString();
    const node = this.context.members.self().name;
    return (id) => (this.options.format === "json" ? renderJson(notice, { id, at, node }) : renderSentence(notice));
  }

  /** Applies this URL's event and tag filters. Returns the notice with only the matching members, or undefined. */
  private narrow(notice: Notice): Notice | undefined {
    const { choices, tags } = this;
    if ("problem" in choices || "problem" in tags || !choices.matches(notice)) return undefined;
    if (!("members" in notice)) return tags.matches(this.context.members.self()) ? notice : undefined;
    const members = notice.members.filter(tags.matches);
    return members.length === 0 ? undefined : { ...notice, members };
  }
}

function deliveryDeps({ scheduler, logger }: PluginContext): Omit<DeliveryDeps, "changed"> {
  return {
    scheduler,
    post: postByHttp,
    random: Math.random,
    wallClockMs: Date.now,
    warn: (message) => logger.warn(message),
  };
}
