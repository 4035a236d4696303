import { join } from "node:path";
import { expect, test } from "vitest";
import { restartUnderEvents, startPackaged } from "../support/agents/rolling-restart.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { useSandbox } from "../support/sandbox.ts";

const { RELEASE_FOLDER: release = "" } = process.env;

test.skipIf(requirePeer("serf") === undefined)(
  "in a rolling restart beside a release and HashiCorp Serf, no agent runs a handler twice",
  async () => {
    const former = { kind: "ours", command: [process.execPath, join(release, "dist/serf.cjs")] } as const;
    const all = await startPackaged(useSandbox(), [{ kind: "ours" }, former, { kind: "debian" }, { kind: "ours" }]);
    const current = [all[0]!, all[3]!];
    const { accepted, faults } = await restartUnderEvents(all, all.toSpliced(2, 1), current);
    expect(accepted).toBeGreaterThan(20);
    expect(faults.map(({ twice }) => twice)).toEqual([0, 0, 0, 0]);
    expect([faults[0]!.lost, faults[3]!.lost]).toEqual([0, 0]);
  },
);
