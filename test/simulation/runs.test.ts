/** Runs under packet loss, partitions, crashes and restarts. Only the scripts and the RPC connection are stand-ins. */

import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { CachedChannels } from "../../src/agent/runs/cached-channels.ts";
import { callRun } from "../../src/agent/runs/run-caller.ts";
import { runService } from "../../src/agent/runs/run-messages.ts";
import { emptyBytes } from "../../src/base/bytes.ts";
import { emptyResult } from "../../src/client/runs/report.ts";
import { Rollout } from "../../src/client/runs/rollout.ts";
import type { RunOptions, RunResult } from "../../src/client/runs/types.ts";
import { type RunStatus, runRequest } from "../../src/rpc/runs.ts";
import { fakeSession, fakeTarget } from "../support/fakes/run-fakes.ts";
import { runServer } from "../support/fakes/run-server.ts";
import { SerfCluster, type SimulatedNode } from "../support/fakes/serf-cluster.ts";

const options = { memberlist: { keys: [new Uint8Array(16)] } };

function setUp(seed: number) {
  const cluster = new SerfCluster(seed, 10);
  const nodes = cluster.startJoined(6, options);
  const started: string[] = [];
  const succeeded: string[] = [];
  const serve = ({ name, host, serf }: SimulatedNode): void => {
    const server = runServer({
      host,
      serf,
      startScript: () => {
        started.push(name);
        const exitCode = host.random.below(8) === 0 ? 1 : 0;
        const ended = new Promise<void>((resolve) => host.timers.after(host.random.below(200), resolve)).then(() => {
          if (exitCode === 0) succeeded.push(name);
          return {
            exitCode,
            problem: exitCode === 0 ? undefined : "exit status 1",
            output: emptyBytes,
            outputBytes: 0,
          };
        });
        return { ended, resume() {}, stop: () => false, unref() {} };
      },
    });
    serf.memberlist.channels.serve(runService, server);
  };
  nodes.forEach(serve);
  const ask = (Node: string, Action: "run" | "dry-run") =>
    new Promise<RunResult>((resolve) =>
      callRun(
        new CachedChannels(nodes[0]!.serf, runService),
        runRequest(Action, "1", { Name: "job", Node, Targets: 6 }),
        emptyBytes,
        ({ Type, Status, Reason }) => {
          if (Type === "result") resolve(emptyResult(Node, Status as RunStatus, Reason));
        },
      ),
    );
  const run = async (plan: RunOptions): Promise<RunResult[]> => {
    const results: RunResult[] = [];
    const targets = nodes.map(({ name }) =>
      fakeTarget(name, {
        reserve: () => ask(name, "dry-run").then((result) => (result.status === "skipped" ? undefined : result)),
        runScript: () => ask(name, "run"),
        setResult: (result) => results.push(result),
      }),
    );
    void new Rollout(fakeSession(plan), targets).perform();
    for (let ms = 0; ms < 180_000 && results.length < nodes.length; ms += 20) {
      cluster.network.run(20);
      await setImmediate();
    }
    return results;
  };
  return { cluster, nodes, started, succeeded, serve, run };
}

test("under faults, a run starts no script twice, reports no false success, and reports every start", async () => {
  const fault = fc.record({
    kind: fc.constantFrom("crash", "restart", "cut"),
    atMs: fc.nat(900),
    at: fc.integer({ min: 1, max: 5 }),
  });
  const plan = fc.constantFrom<RunOptions>({}, { batch: 2 }, { batch: "50%", maxFailures: 6 });
  const seen = new Set<string>();
  const property = fc.property(
    fc.nat(),
    plan,
    fc.uniqueArray(fault, { selector: ({ at }) => at, maxLength: 3 }),
    async (seed, plan, faults) => {
      const { cluster, nodes, started, succeeded, serve, run } = setUp(seed);
      const { network } = cluster;
      network.setLoss(0.2);
      for (const { kind, atMs, at } of faults) {
        const { name, host } = nodes[at]!;
        network.after(atMs, () => {
          if (kind === "cut") network.partition([nodes[0]!.host], [host]);
          else network.crash(host);
          if (kind === "restart") serve(cluster.start(name, options, host.address));
        });
      }
      const results = await run(plan);
      // Delayed messages must not start a script after its result.
      network.heal();
      for (let second = 0; second < 5; second++) await setImmediate(network.run(1000));
      expect(results.map(({ node }) => node).sort()).toEqual(nodes.map(({ name }) => name));
      expect(started).toEqual([...new Set(started)]);
      for (const { node, status } of results) {
        seen.add(status);
        if (status === "unknown") continue;
        expect(succeeded.includes(node), `${node} is ${status}`).toBe(status === "ok");
        expect(started.includes(node), `${node} is ${status}`).toBe(status === "ok" || status === "failed");
      }
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 60, plugins: [fc.unbiased()] });
  expect([...seen].sort()).toEqual(["failed", "ok", "skipped", "unknown", "unreachable"]);
});

test("a member refuses a run whose ID it has already seen", async () => {
  const { run, started } = setUp(1);
  await run({});
  expect((await run({})).map(({ status }) => status)).toEqual(Array(6).fill("refused"));
  expect(started).toHaveLength(6);
});
