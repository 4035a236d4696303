import { expect, test } from "vitest";
import { loadConfig } from "../config/config.ts";
import { createSerfOptions } from "../serf-options.ts";

function settingsWith(environment: Record<string, string>) {
  const { config } = loadConfig({}, "host", environment);
  return createSerfOptions(config, { tags: {}, keys: [] }, { address: "10.0.0.1", port: 7946 }).memberlist;
}

test("timing options override individual settings of the profile and leave the others unchanged", () => {
  expect(settingsWith({ SERF_PROFILE: "wan", SERF_SUSPICION_MULT: "9", SERF_PACKET_SIZE: "1200" })).toMatchObject({
    suspicionMult: 9,
    packetBytesMax: 1200,
    probeIntervalMs: 5_000,
    gossipNodes: 4,
  });
  const faster = { SERF_PROBE_INTERVAL: "300ms", SERF_PROBE_TIMEOUT: "150ms", SERF_GOSSIP_INTERVAL: "1s" };
  expect(settingsWith(faster)).toMatchObject({ probeIntervalMs: 300, probeTimeoutMs: 150, gossipIntervalMs: 1_000 });
});

test("a probe interval shorter than the profile's probe timeout is rejected", () => {
  expect(() => loadConfig({}, "host", { SERF_PROBE_INTERVAL: "300ms" })).toThrow(
    "probe_timeout (500ms) must be less than probe_interval (300ms)",
  );
});
