import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { FakeRecords, requestFor, verdictOf } from "../../../test/support/fakes/run-server.ts";
import { SerfCluster } from "../../../test/support/fakes/serf-cluster.ts";
import { emptyBytes } from "../../base/bytes.ts";
import { loadConfig } from "../config/config.ts";
import { serveRuns } from "./agent-runs.ts";

test.each([
  ["10.0.0.1", 0, false, /^refused: .*accepts runs only with an encryption key/],
  ["0.0.0.0", 0, false, /^refused: .*accepts runs only with an encryption key/],
  ["10.0.0.1", 1, false, /^refused: .*only when encrypt_verify_incoming is on/, false],
  ["127.0.0.1", 0, false, /^ok$/],
  ["10.0.0.1", 1, false, /^ok$/],
  ["10.0.0.1", 0, true, /^ok$/],
])(
  "an agent bound to %s with %i keys and -allow-unencrypted-runs=%s answers %s",
  async (address, keys, allowUnencryptedRuns, verdict, verifyIncoming = true) => {
    const cluster = new SerfCluster(1);
    const { host, serf } = cluster.start("web-1", {
      memberlist: { keys: Array(keys).fill(new Uint8Array(16)), verifyIncoming },
    });
    const { config } = loadConfig({ allowUnencryptedRuns }, "web-1");
    const bound = Object.create(host, { transport: { value: { bound: { address } } } });
    const runs = serveRuns(
      { serf, programs: {}, ownTags: { instances: { state: { sources: { deployed: [] } } } } } as never,
      new FakeRecords(),
      bound,
      () => config,
    );
    const answers: string[] = [];
    const request = requestFor("list", { Node: "web-1" });
    runs.call({ client: {}, request, payload: emptyBytes, isOwner: true }, (record) => answers.push(verdictOf(record)));
    for (let turn = 0; turn < 5; turn++) await setImmediate(cluster.network.run(10));
    expect(answers).toEqual([expect.stringMatching(verdict)]);
  },
);
