import { describe, expect, test } from "vitest";
import { Forecast, type ForecastOptions } from "./forecast.ts";
import { isKnownToAll } from "./observations.ts";
import { distributionOf } from "./statistics.ts";

const options: ForecastOptions = {
  nodes: 12,
  seed: 7,
  profile: "local",
  loss: 0.02,
  latency: 0.5,
  kill: 2,
  event: true,
  quietMs: 2_000,
};

function forecast(more: Partial<ForecastOptions> = {}): Forecast {
  const run = new Forecast({ ...options, ...more });
  while (run.advance());
  return run;
}

describe("forecasts", () => {
  test("a forecast reports cluster formation, event dissemination and failure detection", () => {
    const { report, observations } = forecast();
    expect(report.phase).toBe("done");
    expect(report.formedAfterMs).toBeGreaterThan(0);
    expect(report.dissemination).toMatchObject({ receivers: 11, afterMs: { count: 11 } });
    expect(report.dissemination!.afterMs!.min).toBeGreaterThan(0);
    expect(report.failures).toMatchObject({ killed: 2, knownToAll: 2 });
    expect(report.failures!.firstMs!.min).toBeLessThanOrEqual(report.failures!.allMs!.min);
    expect(observations.detections.map(({ observers }) => observers)).toEqual([10, 10]);
    expect(observations.detections.every(isKnownToAll)).toBe(true);
    expect(observations.agreement).toBe(1);
    expect(report.falsePositives).toBe(0);
    // Each node sends one ping and one ack per second. Packet loss would add the packets of indirect probes.
    expect(forecast({ loss: 0 }).report.quietLoad!.packetsPerSecond).toBeCloseTo(2, 1);
  });

  test("a forecast is identical for the same seed and differs for another seed", () => {
    const first = forecast();
    expect(forecast().report).toEqual(first.report);
    expect(forecast({ seed: 6 }).report.traceHash).not.toBe(first.report.traceHash);
  });

  test("a forecast shows slower failure detection with a higher suspicionMult", () => {
    const patient = forecast({ powerLoss: true, memberlist: { suspicionMult: 30 } });
    const usual = forecast({ powerLoss: true });
    expect(patient.report.failures!.firstMs!.min).toBeGreaterThan(2 * usual.report.failures!.firstMs!.max);
  });

  test("a forecast detects killed processes faster than machines that lose power", () => {
    const { firstMs } = forecast().report.failures!;
    expect(firstMs!.max).toBeLessThan(1_500);
    expect(forecast({ powerLoss: true }).report.failures!.firstMs!.min).toBeGreaterThan(2 * firstMs!.max);
  });

  test("a forecast counts false failure reports under heavy packet loss", () => {
    const { report } = forecast({
      loss: 0.7,
      kill: 0,
      event: false,
      quietMs: 60_000,
      memberlist: { streamPings: false },
    });
    expect(report.falsePositives).toBeGreaterThan(0);
  });

  test("a forecast of an already formed cluster has the push/pull rate for its size", () => {
    // With 66 nodes, the push/pull interval of 15 s is tripled. So about 22 push/pulls begin in 15 s.
    const quiet = { loss: 0, kill: 0, event: false, quietMs: 15_000, memberlist: { fastFailure: false } };
    const { streams } = forecast({ ...quiet, formed: true, nodes: 66 }).simulation.network.traffic;
    expect(streams).toBeGreaterThan(11);
    expect(streams).toBeLessThan(33);
  });

  test("a forecast does not count the streams that a new cluster opens as idle traffic", () => {
    const idleBytes = (fastFailure: boolean) => {
      const memberlist = { fastFailure, pushPullIntervalMs: 0 };
      return forecast({ loss: 0, kill: 0, event: false, formed: true, memberlist }).report.quietLoad!.bytesPerSecond;
    };
    expect(idleBytes(true) / idleBytes(false)).toBeCloseTo(1, 1);
  });

  test("a forecast's report can be read before the run has finished", () => {
    const run = new Forecast(options);
    expect(run.advance()).toBe(true);
    expect(run.report).toMatchObject({ phase: "forming", formedAfterMs: undefined, failures: undefined });
    expect(run.observations.agreement).toBeGreaterThan(0);
  });

  test("a forecast refuses to kill all nodes", () => {
    expect(() => new Forecast({ ...options, kill: 12 })).toThrow("at most 11 of 12 nodes can be killed");
  });
});

test("the percentiles of a distribution are values from the sample", () => {
  expect(distributionOf([])).toBeUndefined();
  expect(distributionOf([3, 1, 2, 4])).toEqual({ count: 4, min: 1, median: 2, p90: 4, p99: 4, max: 4 });
});
