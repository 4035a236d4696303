/** The script's part of a start-first deploy: waits for the new instances and the balancers, and asks for each step. */

import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Endpoint } from "../../base/address.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { formatDuration } from "../../base/go/duration.ts";
import type { CutoverPhase, CutoverStanding, CutoverStep, CutoverTimes } from "../../rpc/cutover.ts";
import { deployDrainMsDefault } from "../../rpc/runs.ts";
import type { AgentLink } from "../connection.ts";
import { askForRoutes } from "../instances.ts";
import { Balancers } from "./balancers.ts";

const pollMs = 50;
const connectMsMax = 2_000;
/** A shorter wait is no news. */
const quietMs = 3_000;

export interface CutoverOrder {
  /** The ID of the deploy. */
  readonly id: string;
  /** The script's SERF_RUN_TOKEN. The agent's owner needs none. */
  readonly token: string;
  /** The new instances, if the script has started them all. One that is not an instance then fails at once. */
  readonly newIds?: readonly string[];
  /** Further services that the same instances provide. */
  readonly services?: readonly string[];
  /** Makes the cutover fail. Its reason is the message. */
  readonly signal?: AbortSignal;
  /** Receives progress and warnings. */
  say(line: string): void;
}

export type CutoverResult =
  /** The script may stop the old instances. */
  | { readonly kind: "done"; readonly oldIds: readonly string[] }
  /** The script may stop the new instances. */
  | { readonly kind: "failed"; readonly reason: string }
  /** Any instance may get requests, so the script must stop none. */
  | { readonly kind: "unknown"; readonly reason: string };

/** The new instances have not taken over. */
class Failure extends Error {}

/** The link must reconnect, because a cutover goes on after a restart of the agent. */
export class CalledCutover {
  private readonly link: AgentLink;
  private readonly order: CutoverOrder;
  private readonly warnings: string[] = [];
  private readonly beganMs = performance.now();
  private noted = "";
  private fronts: ReadonlyMap<string, number> = new Map();

  constructor(link: AgentLink, order: CutoverOrder) {
    this.link = link;
    this.order = order;
  }

  /** Rejects if the agent does not run this deploy. */
  async startsFirst(): Promise<boolean> {
    return (await this.take("look")).plan !== undefined;
  }

  /** In a deploy that replaces its instances in place, it only waits for their checks. Never rejects. */
  async perform(): Promise<CutoverResult> {
    let standing: CutoverStanding | undefined;
    try {
      standing = await this.take("begin");
      if (standing.plan?.phase === "done") return doneWith(standing);
      standing = await this.awaitChecks(standing);
      return doneWith(standing.plan ? await this.cutOver(standing, standing.plan) : standing);
    } catch (error) {
      const unknown = (cause: unknown) => ({ kind: "unknown", reason: messageOf(cause) }) as const;
      return error instanceof Failure ? this.retreat(error.message).catch(unknown) : unknown(error);
    }
  }

  private awaitChecks(first: CutoverStanding): Promise<CutoverStanding> {
    return this.until(first, async ({ fresh, problem }) => {
      // The agent has just read the containers, so a named one that it lacks will not come.
      if (this.order.newIds?.some((id) => !fresh.some((one) => one.id === id))) throw new Failure(problem);
      return problem;
    });
  }

  private async cutOver(ready: CutoverStanding, times: CutoverTimes): Promise<CutoverStanding> {
    const balancers = this.balancersOf(ready, times);
    const shared = await this.until(
      await this.advance("share", "sharing"),
      async ({ fresh, hasFailed, old, problem }) => {
        if (hasFailed) throw new Failure(problem);
        return times.asks ? balancers.whyUnready(old, fresh) : "";
      },
    );
    if (times.asks && shared.old.length > 0) await refuseOrphans(shared, balancers);
    this.fronts = balancers.readers.fronts;
    const { fresh, node, old } = await this.advance("drain", "draining");
    if (times.asks && shared.old.length > 0) {
      const instances = { drained: old, others: fresh };
      const whyStuck = await this.whileHealthy((signal) =>
        balancers.untilLetGo([node], instances, times.minimumMs, signal),
      );
      if (whyStuck !== undefined) throw new Failure(whyStuck);
    }
    return this.advance("finish", "done");
  }

  /** Puts the old instances back. If the new ones have had requests, it waits until these have ended. */
  private async retreat(cause: string): Promise<CutoverResult> {
    const before = await this.take("look");
    const standing = await this.take("retreat");
    const { sourceProblem, fresh, node, old, plan } = standing;
    const reason = `${cause}${sourceProblem && ` (${sourceProblem})`}`;
    // Without an old instance that serves, the new ones stay in their pools.
    const drained = fresh.filter(({ health }) => health === "maintenance");
    if (!plan?.asks || before.plan?.phase === "holding" || drained.length === 0) return { kind: "failed", reason };
    const [instances, never] = [{ drained, others: old }, new AbortController().signal];
    const whyStuck = await this.balancersOf(standing, plan).untilLetGo([node], instances, plan.minimumMs, never);
    if (whyStuck === undefined) return { kind: "failed", reason };
    return { kind: "unknown", reason: `${reason}. A balancer has not let go of the new instances either` };
  }

  /** Resolves when `whyWait` has no reason any more. All waits together have the time of `-health-timeout`. */
  private async until(first: CutoverStanding, whyWait: (standing: CutoverStanding) => Promise<string>) {
    for (let standing = first; ; standing = await this.take("look")) {
      this.failIfAborted();
      const reason = await whyWait(standing);
      if (reason === "") return standing;
      const waitedMs = performance.now() - this.beganMs;
      if (waitedMs >= standing.healthMs)
        throw new Failure(`not healthy after ${formatDuration(standing.healthMs)}: ${reason}`);
      if (waitedMs >= quietMs && reason !== this.noted) {
        this.noted = reason;
        this.order.say(`Waiting: ${reason}`);
      }
      await sleep(pollMs);
    }
  }

  /** Ends `work` by its signal, and fails, if a new instance goes down meanwhile. */
  private async whileHealthy<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const giveUp = new AbortController();
    const ended = work(giveUp.signal).then((result) => ({ result }));
    try {
      for (;;) {
        const end = await Promise.race([ended, sleep(4 * pollMs, undefined, { ref: false })]);
        this.failIfAborted();
        if (end !== undefined) return end.result;
        const { hasFailed, problem } = await this.take("look");
        if (hasFailed) throw new Failure(problem);
      }
    } finally {
      giveUp.abort();
    }
  }

  /** The agent takes a step only while all new instances are ready. */
  private async advance(step: CutoverStep, phase: CutoverPhase): Promise<CutoverStanding> {
    for (const beganMs = performance.now(); ; await sleep(pollMs)) {
      this.failIfAborted();
      const standing = await this.take(step);
      const { hasFailed, healthMs, plan, problem } = standing;
      if (plan!.phase === phase) return standing;
      if (problem === "") throw new Failure("another cutover of this deploy has come between");
      if (hasFailed || performance.now() - beganMs >= healthMs) throw new Failure(problem);
    }
  }

  private failIfAborted(): void {
    if (this.order.signal?.aborted) throw new Failure(messageOf(this.order.signal.reason));
  }

  private balancersOf({ fresh, service }: CutoverStanding, { minimumMs, requestsMs }: CutoverTimes): Balancers {
    return new Balancers({
      askForRoutes: (question, members) =>
        again(() => askForRoutes(this.link, question, members)).catch(() => undefined),
      services: [...new Set([service, ...fresh.map((one) => one.service)])],
      requestsMs,
      unconfirmedMs: minimumMs || deployDrainMsDefault,
      notify: (notice) => {
        if (notice.kind === "warning") this.warnings.push(notice.reason);
        else if (notice.kind === "waiting") this.order.say(`Waiting: ${notice.reason}`);
      },
    });
  }

  private async take(Step: CutoverStep): Promise<CutoverStanding> {
    const { id: ID, newIds = [], services = [] } = this.order;
    const Fronts = [...this.fronts].map(([Member, Port]) => ({ Member, Port }));
    const request = {
      Fronts,
      ID,
      NewIDs: [...newIds],
      Remark: this.warnings.join("; "),
      Services: [...services],
      Step,
      Token: this.order.token,
    };
    return JSON.parse((await again(() => this.link.call("cutover", request))).Output);
  }
}

/** A balancer outlives its agent and its plugin, and then knows only the old instances. A dead one stops nothing. */
async function refuseOrphans({ formerFronts }: CutoverStanding, { readers }: Balancers): Promise<void> {
  const unheard = formerFronts.filter(({ member }) => !readers.hasBalancer(member));
  const runs = await Promise.all(unheard.map(accepts));
  const { member, port } = unheard.find((_, index) => runs[index]) ?? {};
  if (member === undefined) return;
  throw new Failure(
    `the balancer at port ${port} of ${member} runs, but its plugin does not, so it cannot learn of the new instances. Start the agent and the plugin there. If it does not serve this service, deploy once with -drain 0`,
  );
}

function accepts({ address, port }: Endpoint): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port, timeout: connectMsMax });
    const end = (isAccepted: boolean) => () => resolve(Boolean(socket.destroy()) && isAccepted);
    socket.once("connect", end(true)).once("timeout", end(false)).on("error", end(false));
  });
}

function doneWith({ old, service }: CutoverStanding): CutoverResult {
  return { kind: "done", oldIds: old.flatMap((one) => (one.service === service ? one.id : [])) };
}

/** Repeats a call once if its connection has closed. The link then waits for the next one. */
function again<T>(call: () => Promise<T>): Promise<T> {
  return call().catch((error: unknown) => {
    if (error instanceof SerfError && error.code === "CONNECTION_CLOSED") return call();
    throw error;
  });
}
