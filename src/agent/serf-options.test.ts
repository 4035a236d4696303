import { expect, test } from "vitest";
import { loadConfig } from "./config/config.ts";
import { createSerfOptions } from "./serf-options.ts";

const optionsOf = (flags: Record<string, unknown>) =>
  createSerfOptions(loadConfig(flags, "web").config, { tags: {}, keys: [] }, { address: "10.0.0.1", port: 7946 });

test.each([true, false])(
  "an agent passes its options for joining and failures on to its node (replay: %s)",
  (replay) => {
    const times = { reconnectIntervalMs: 11_000, reconnectTimeoutMs: 12_000, tombstoneTimeoutMs: 13_000 };
    const node = { ...times, snapshotPath: "/snapshot", rejoinAfterLeave: !replay };
    const memberlist = {
      fastFailure: false,
      fastFailureStreams: false,
      fastFailureIntervalMs: 16_000,
      fastFailureConfirmations: 3,
      fastFailureTruceMs: 14_000,
      fastFailureDwellMs: 15_000,
    };
    expect(optionsOf({ ...node, ...memberlist, replay })).toMatchObject({
      ...node,
      memberlist,
      replayOnRejoin: replay,
    });
  },
);

test.each([
  [0, 3_000],
  [1, 1_000],
])("with the profile wan, a fast_failure_dwell of %i ms counts as %i ms", (fastFailureDwellMs, expected) => {
  expect(optionsOf({ profile: "wan", fastFailureDwellMs }).memberlist?.fastFailureDwellMs).toBe(expected);
});
