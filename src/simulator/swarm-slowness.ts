import type { Step } from "./scenario.ts";
import type { SeededRandom } from "./seeded-random.ts";

/** The share of scenarios that have slow processors, and the share of their "wait" steps that follow a "slow" step. */
const shares = { scenarios: 0.35, waits: 0.2 } as const;
/** The possible processor times per packet. An idle node handles about 5 packets a second: 150 and 400 overload it. */
const packetCostsMs = [5, 50, 150, 400] as const;
const durationMs = { min: 2_000, max: 60_000 } as const;

/** Inserts "slow" steps, in which all nodes or the oldest few lack processor time. They overlap with other faults. */
export function addSlowness(steps: readonly Step[], random: SeededRandom): Step[] {
  if (random.fraction() >= shares.scenarios) return [...steps];
  const calmIndex = steps.findIndex(({ kind }) => kind === "calm");
  return steps.flatMap((step, index): Step[] => {
    if (step.kind !== "wait" || index > calmIndex || random.fraction() >= shares.waits) return [step];
    const packetMs = packetCostsMs[random.below(packetCostsMs.length)]!;
    const nodes = [random.fraction() < 0.7 ? "all" : `n1..n${1 + random.below(4)}`];
    const forMs = durationMs.min + random.below(durationMs.max - durationMs.min);
    return [{ kind: "slow", nodes, processor: { packetMs, connectionMs: 10 * packetMs }, forMs }, step];
  });
}
