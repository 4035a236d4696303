/**
 * Reviews the cluster's services regularly for outages. Saves the open alerts, and which of them each receiver has got.
 */

import * as v from "valibot";
import { buildSurveyQuestion, findBalancerMembers } from "../../../services/consumers/balancer-states.ts";
import { servicesOf } from "../../../services/instances.ts";
import { PoolSurvey, surveyEveryMs } from "../../../services/status/pool-survey.ts";
import { readPluginState, savePluginState } from "../../files/plugin-state.ts";
import type { PluginContext, PluginEnding, PluginMember } from "../../plugin.ts";
import { SerialQueue } from "../../system.ts";
import { Alerts, savedAlertsSchema } from "./alerts.ts";
import type { WebhookOptions } from "./options.ts";
import { Outbox, outboxSchema } from "./outbox.ts";
import type { WebhookTarget } from "./target.ts";

const stateFile = "outages.json";
const reviewEveryMs = 2_000;
/** How long after the plugin's start no new outage is posted. After a boot, joining and starting services take time. */
const startGraceMs = 60_000;

const stateSchema = v.object({
  ...savedAlertsSchema.entries,
  receivers: v.optional(v.record(v.string(), outboxSchema)),
});

type Context = PluginContext<WebhookOptions>;

export class OutageWatch {
  private readonly context: Context;
  private readonly alerts: Alerts;
  private readonly outboxes: ReadonlyMap<string, Outbox>;
  private readonly pools = new PoolSurvey();
  private isStarting = true;
  private isPollingBalancers = false;
  private savedText = "";
  private readonly saves = new SerialQueue();

  /** Loads the saved alerts. `targets` are the URLs whose option `events` includes "outage". */
  static async open(context: Context, targets: readonly WebhookTarget[]): Promise<OutageWatch> {
    await context.pools.readInstances();
    return new OutageWatch(context, targets, await readPluginState(context, stateFile, stateSchema));
  }

  private constructor(context: Context, targets: readonly WebhookTarget[], saved?: v.InferOutput<typeof stateSchema>) {
    this.context = context;
    this.alerts = new Alerts(saved);
    // serf-ts 0.8.0 does not save what each receiver has got. After an upgrade, assume that every receiver has got all
    // open alerts, so that they are not posted twice.
    const raised = this.alerts.subjects.map((subject): [string, number] => [subject, Date.now()]);
    const savedFor = (key: string) => (saved?.receivers ? saved.receivers[key] : { raised, lacks: [], retryAtMs: 0 });
    this.outboxes = new Map(targets.map((target) => [target.key, new Outbox(target, savedFor(target.key))]));
  }

  get downServices(): readonly string[] {
    return this.alerts.downServices;
  }

  /** The number of alerts, for all receivers, that wait for a retry outside the queue of their delivery. */
  get postponedCount(): number {
    return [...this.outboxes.values()].reduce((sum, { postponedCount }) => sum + postponedCount, 0);
  }

  /** One line for each receiver whose alerts are held up. */
  get backlogs(): string[] {
    return [...this.outboxes.values()].flatMap(({ backlog }) => backlog ?? []);
  }

  /** Whether there are receivers, and alerts reach none of them. */
  get areAllReceiversFailing(): boolean {
    const outboxes = [...this.outboxes.values()].filter(({ wantsAlerts }) => wantsAlerts);
    return outboxes.length > 0 && outboxes.every(({ backlog }) => backlog !== undefined);
  }

  /** Calls `reviewed` after each review. */
  start(reviewed: () => void): void {
    const { scheduler } = this.context;
    scheduler.after(startGraceMs, () => {
      this.isStarting = false;
    });
    scheduler.after(0, () => this.pollBalancers());
    scheduler.every(surveyEveryMs, () => this.pollBalancers());
    scheduler.every(reviewEveryMs, async () => {
      await this.review();
      reviewed();
    });
  }

  /** Call it when the deliveries have ended, so that their last answers are saved. */
  async stop(ending: PluginEnding): Promise<void> {
    await this.save();
    if (ending === "removed") await savePluginState(this.context, stateFile, undefined);
  }

  private async review(): Promise<void> {
    const { alerts, context, outboxes, pools } = this;
    const services = alerts.tracker.observe(await this.readMembers());
    if (context.signal.aborted) return;
    if (pools.isOutdated(services)) context.scheduler.after(0, () => this.pollBalancers());
    const nowMs = Date.now();
    const state = alerts.review(services, { pools: pools.health, nowMs, isOnHold: this.isStarting });
    for (const outbox of outboxes.values()) outbox.update(state, context.options.repeatMs, nowMs);
    // A post is saved before it is sent, so that it keeps its ID after a crash.
    await this.save();
    for (const outbox of outboxes.values()) outbox.send(nowMs, () => void this.save());
  }

  /**
   * Asks the balancers on this node, and those that other members announce, which pools have working servers. No event
   * reports an empty pool. If no receiver wants outages, no balancer is asked.
   */
  private async pollBalancers(): Promise<void> {
    if (this.isPollingBalancers) return;
    this.isPollingBalancers = true;
    const members = await this.readMembers();
    const names = [...new Set([this.context.members.self().name, ...findBalancerMembers(members)])];
    const question = buildSurveyQuestion(members.flatMap(servicesOf));
    this.pools.record(this.outboxes.size > 0 ? await this.context.pools.askForRoutes(question, names) : [], members);
    this.isPollingBalancers = false;
  }

  /**
   * Returns the members as `serf services` and the dashboard see them, so that all agree on what is down. The plugin's
   * own list shows the members as pools see them (`inPools`). To keep the answer small, the agent sends only the
   * members for which the two views differ.
   */
  private async readMembers(): Promise<PluginMember[]> {
    const { members, pools } = this.context;
    const described = new Map((await pools.describeMembers()).map((one) => [one.name, one]));
    return members.list().map((member) => described.get(member.name) ?? member.inPools ?? member);
  }

  /** Saves the state if it has changed, or the last save has failed. Changes during a write share the next write. */
  private save(): Promise<void> {
    return this.saves.run(async () => {
      const receivers = Object.fromEntries([...this.outboxes].map(([key, { saved }]) => [key, saved]));
      const text = JSON.stringify({ ...this.alerts.saved, receivers });
      if (text === this.savedText) return;
      this.savedText = (await savePluginState(this.context, stateFile, JSON.parse(text))) ? text : "";
    });
  }
}
