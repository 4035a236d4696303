/** What all operations of a trial share. They overlap unless they claim the same thing. */

import type { SeededRandom } from "../../../src/simulator/seeded-random.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";
import type { Blog } from "./blog.ts";
import type { Clients } from "./clients.ts";
import type { Backend, Site } from "./site.ts";
import type { Breakage } from "./verdict.ts";

export interface Stage {
  readonly site: Site;
  readonly blog: Blog;
  readonly clients: Clients;
  readonly random: SeededRandom;
  readonly builds: { readonly current: string; readonly former: string };
  readonly breakages: Breakage[];
  /** The claims of the operations under way. */
  readonly claimed: readonly string[];
}

export interface Plan {
  readonly subject: string;
  /**
   * "agent NAME": it alone starts or stops that agent. "out NAME": the backend may be out of its pools. "absence": some
   * agent may miss a change of keys.
   */
  readonly claims: readonly string[];
  run(): Promise<unknown>;
}

/** Returns undefined if the operation cannot begin now. */
export type Operation = (stage: Stage) => Plan | undefined;

/** The wait can include a firewall and a full disk at the balancer, and a round of reconnects after them. */
export const patience = { deadlineMs: 180_000, intervalMs: 250 };

export function plan(
  { claimed }: Stage,
  subject: string,
  claims: readonly string[],
  run: Plan["run"],
): Plan | undefined {
  const isTaken = (claim: string) => claimed.includes(claim === "absence" ? "keys" : claim);
  return claims.some(isTaken) ? undefined : { subject, claims, run };
}

export async function backInPools({ blog, builds, clients }: Stage, backend: Backend): Promise<void> {
  const { agent } = backend;
  // The balancer may only now hear that it was out.
  const sinceMs = Date.now() + 2_000;
  await waitFor(() => clients.isServedBy(agent.name, sinceMs), {
    what: `${agent.name} in all pools`,
    witnesses: [agent],
    ...patience,
  });
  if (agent.build === builds.current) await blog.bringUp(backend);
}

/** Waits until each running agent lists all running ones as alive. */
export async function allAgree({ site }: Stage): Promise<void> {
  const agree = async () => {
    const running = site.agents.filter(({ hasEnded }) => !hasEnded);
    for (const agent of running) {
      const alive = await agent.serf("members", "-status=alive");
      const missing = running.find(({ name }) => !alive.includes(`${name} `));
      if (missing !== undefined) throw new Error(`${agent.name} does not list ${missing.name} as alive`);
    }
  };
  await waitFor(agree, { what: "all agents to agree", ...patience, intervalMs: 1_000 });
}

export function draw<T>({ random }: Stage, all: readonly T[]): T | undefined {
  return all.length === 0 ? undefined : all[random.below(all.length)];
}

export function pause({ random }: Stage, secondsMin: number, secondsMax: number): Promise<void> {
  return sleep(1_000 * secondsMin + random.below(1_000 * (secondsMax - secondsMin)));
}
