import type { ForecastPhase } from "../../simulator/forecast.ts";

export const phases: Readonly<Record<ForecastPhase, string>> = {
  forming: "joining",
  quiet: "idle",
  event: "sending an event",
  failures: "detecting failures",
  done: "done",
};

/** How long the simulation runs before the time left is shown. Earlier estimates are not reliable. */
const firstEstimateMs = 2_000;

/** Returns a function that describes the share of the work that is done: "42 %, about 13 s left". */
export function estimateTimeLeft(): (progress: number) => string {
  const beganMs = performance.now();
  return (progress) => {
    const elapsedMs = performance.now() - beganMs;
    const percent = `${Math.floor(100 * progress)} %`;
    if (elapsedMs < firstEstimateMs || progress <= 0) return percent;
    return `${percent}, about ${Math.ceil((elapsedMs * (1 - progress)) / progress / 1_000)} s left`;
  };
}
