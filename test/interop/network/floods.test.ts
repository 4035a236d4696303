/** The short form of `npm run bench -- floods`: a cluster stays whole while one of its agents is flooded. */

import { beforeAll, describe, expect, test } from "vitest";
import { runFlood } from "../../faults/floods/floods.ts";
import { buildFlood } from "../../faults/floods/loader.ts";
import { fastest } from "../../support/agents/ask-agent.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const skip = requirePeer("go") === undefined || process.platform !== "linux";
const packetLinesMax = 100;
/** Each connection that RPC accepts has its line; more are accepted where some are gone already. */
const connectionLinesMax = 2_100;

describe.skipIf(skip)("a flooded agent in a cluster of five", () => {
  const sandbox = useSandbox();

  let program = "";
  beforeAll(async () => {
    program = await buildFlood(await sandbox.folder());
  });

  test.each(["wrong-key", "rpc-idle", "gossip-slow"])(
    "an agent stays a responsive member, with bounded log and memory, during a %s flood",
    async (name) => {
      const result = await runFlood(sandbox, name, { program, perSecond: 50_000, seconds: 2, others: fastest });
      expect(result.offered).toBeGreaterThan(100);
      expect(result).toMatchObject({ failures: 0 });
      expect(result.logLines).toBeLessThan(name === "rpc-idle" ? connectionLinesMax : packetLinesMax);
      expect(result.peakMiB).toBeLessThan(200);
      expect(result.answerMs.longest).toBeLessThan(5_000);
    },
  );

  test.each(["channels", "runs"])(
    "an agent that is flooded with %s serves some of them, and stays a member",
    async (name) => {
      // On a busy machine, a quick script ends before eight more runs have arrived, and none is refused.
      const runScript = "wc -c; sleep 3";
      const result = await runFlood(sandbox, name, { program, perSecond: 0, seconds: 2, others: fastest, runScript });
      expect(result.dropped).toBeGreaterThan(0);
      expect(result.offered).toBeGreaterThan(result.dropped);
      expect(result).toMatchObject({ failures: 0 });
      expect(result.peakMiB).toBeLessThan(300);
    },
  );
});
