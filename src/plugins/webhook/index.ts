/** Posts events of the cluster to URLs, and accepts events and queries over HTTP. */

import { compileMemberFilter } from "../../base/cluster/member-filter.ts";
import { plural } from "../../base/text/plural.ts";
import { definePlugin, type PluginContext, type PluginQueryResult } from "../plugin.ts";
import { readEndpoint } from "../text/endpoint.ts";
import { Delivery, type DeliveryDeps } from "./delivery.ts";
import { readChoices } from "./event-choice.ts";
import { type HttpListener, listenByHttp } from "./listener.ts";
import { type Notice, renderJson, renderSentence } from "./notices.ts";
import { checkWebhookOptions, type TargetOptions, type WebhookOptions, webhookOptions } from "./options.ts";
import { watchOutages } from "./outage-watch.ts";
import { postByHttp } from "./post.ts";
import { Receiver } from "./receiver.ts";

/** The time limit for sending the remaining posts when the agent ends, such as the post that this node has left. */
const closeMsMax = 3000;

export const plugin = definePlugin({
  name: "webhook",
  description: "Posts events to URLs and chats, and receives events and queries by HTTP",
  options: webhookOptions,
  checkOptions: checkWebhookOptions,
  actions: {
    test: { usage: "", doc: "Posts a test to each URL now, and fails if one does not accept it.", open: true },
  },
  async start(context) {
    const targets = context.options.urls.map((options) => new WebhookTarget(options, context, () => report()));
    const publish = (notice: Notice): void => {
      for (const target of targets) target.offer(notice);
    };
    const outages = targets.some((target) => target.wantsOutages)
      ? await watchOutages(context, (notices) => {
          for (const notice of notices) publish(notice);
          report();
        })
      : undefined;
    const listener = await startReceiving(context, publish);
    const report = (): void => reportState(context, targets, listener, outages?.down() ?? []);
    context.events.onMembers("*", (members, kind) => publish({ kind, members }));
    context.events.onUser("*", (event) => publish({ kind: "user", name: event.name, event }));
    for (const { query, payload, everyMs } of context.options.ask) {
      context.scheduler.every(everyMs, async () => {
        const result = await context.queries.ask(query, payload);
        publish({ kind: "query", name: query, payload: Buffer.from(payload), result });
      });
    }
    report();
    return {
      actions: { test: () => testTargets(targets) },
      stop: async (ending) => {
        const closing = targets.map((target) => target.delivery.close(closeMsMax));
        await Promise.all([listener?.close(), outages?.stop(ending), ...closing]);
      },
    };
  },
});

/** A URL with its filters. */
class WebhookTarget {
  readonly delivery: Delivery;
  private readonly options: TargetOptions;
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
    return "matches" in this.choices && this.choices.matches({ kind: "service-down" });
  }

  offer(notice: Notice): void {
    const wanted = this.narrow(notice);
    if (wanted !== undefined) this.push(wanted, this.delivery);
  }

  /** Posts a test message once, bypassing the queue. Resolves to the delivery, whose `problem` shows a failure. */
  async test(): Promise<Delivery> {
    const delivery = new Delivery(this.options, { ...deliveryDeps(this.context), changed: () => undefined });
    this.push({ kind: "test", node: this.context.members.self().name }, delivery);
    await delivery.close(this.options.timeoutMs + closeMsMax);
    return delivery;
  }

  private push(notice: Notice, delivery: Delivery): void {
    const at = new Date().toISOString();
    const node = this.context.members.self().name;
    delivery.push(notice.kind, (id) =>
      this.options.format === "json" ? renderJson(notice, { id, at, node }) : renderSentence(notice),
    );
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

async function testTargets(targets: readonly WebhookTarget[]): Promise<string> {
  if (targets.length === 0) throw new Error("there is no URL to test. Set the option urls");
  const deliveries = await Promise.all(targets.map((target) => target.test()));
  const lines = deliveries.map(({ name, problem }) => `${name}: ${problem ?? "accepted"}`);
  if (deliveries.some(({ problem }) => problem !== undefined)) throw new Error(lines.join("; "));
  return lines.join("\n");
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

async function startReceiving(
  { options, events, queries, logger }: PluginContext<WebhookOptions>,
  publish: (notice: Notice) => void,
): Promise<HttpListener | undefined> {
  if (options.listen === "") return undefined;
  const endpoint = readEndpoint(options.listen);
  if ("problem" in endpoint) throw new Error(endpoint.problem);
  const receiver = new Receiver(options, {
    events,
    queries,
    nowMs: () => performance.now(),
    answered: (name: string, payload: Uint8Array, result: PluginQueryResult) =>
      publish({ kind: "query", name, payload, result }),
  });
  const log = (line: string): void => (options.trace ? logger.info(line) : logger.debug(line));
  return listenByHttp(endpoint, receiver, options, log);
}

function reportState(
  { setStatus, setProblem }: PluginContext,
  targets: readonly WebhookTarget[],
  listener: HttpListener | undefined,
  down: readonly string[],
): void {
  const deliveries = targets.map(({ delivery }) => delivery);
  const sum = (count: (delivery: Delivery) => number): number =>
    deliveries.reduce((total, delivery) => total + count(delivery), 0);
  const parts = [
    ...(listener === undefined ? [] : [`listens at ${listener.address}`]),
    ...(deliveries.length === 0
      ? []
      : [
          `${plural(deliveries.length, "URL")}: ${sum(({ counts }) => counts.sent)} sent, ` +
            `${sum(({ waiting }) => waiting)} waiting, ${sum(({ counts }) => counts.dropped)} dropped`,
        ]),
    ...(down.length === 0 ? [] : [`down: ${down.join(", ")}`]),
  ];
  setStatus(parts.join("; "));
  const problems = deliveries.flatMap(({ name, problem }) => (problem === undefined ? [] : [`${name}: ${problem}`]));
  setProblem(problems.length === 0 ? undefined : problems.join("; "));
}
