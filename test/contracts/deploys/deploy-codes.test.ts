/** The codes and facts of deploys, as their caller sees them and as the members remember them. */

import { describe, expect, onTestFinished, test } from "vitest";
import type { RunReport } from "../../../src/client/index.ts";
import { buildRunRequest } from "../../../src/client/runs/run-spec.ts";
import { encodeFrame } from "../../../src/rpc/framing.ts";
import { runReasons } from "../../../src/rpc/runs.ts";
import { gate } from "../runs/run-cluster.ts";
import { quick, startSites } from "./deploy-cluster.ts";

const codes = ({ results }: RunReport) => results.map(({ code }) => code).join(" ");

describe.skipIf(process.platform === "win32")("the codes of a deploy", () => {
  test("a deploy works the same if the targets' answers are reworded", async () => {
    const released = { ...runReasons };
    onTestFinished(() => void Object.assign(runReasons, released));
    for (const key of Object.keys(released)) Object.assign(runReasons, { [key]: "other words " });
    const { client, command, order, untilFile } = await startSites(`[ $v != 3 ] || { touch began; ${gate}; }`);
    expect(codes(await client.deploy("shop", "1", { ...quick, dryRun: true }))).toBe("would-run would-run");
    for (const version of ["1", "2"]) expect(codes(await client.deploy("shop", version, quick))).toBe("ok ok");
    expect(codes(await client.deploy("shop", "2", quick))).toBe("has-version has-version");
    expect((await command("rollback", "-drain=50ms", "shop")).code).toBe(0);
    expect(order().slice(-2)).toEqual(["web-1 shop 1", "web-2 shop 1"]);

    const deployed = client.deploy("shop", "3", quick);
    await untilFile("began");
    const { id } = (await client.listRuns()).runs[0]!;
    await client.cancelRun(id, { user: "ann" });
    for (const report of [await deployed, await client.runResult(id)]) {
      expect(codes(report)).toBe("cancelled cancelled");
      expect(report.stop).toEqual({ code: "cancelled", by: { user: "ann", from: "web-1", signer: "" } });
    }
  });

  test("the members remember the targets, the filter and the codes after a restart", async () => {
    const { client, restart } = await startSites("[ $v != bad ]", 3);
    const nodes = ["web-2", "web-3"];
    const reports = [
      await client.deploy("shop", "1", quick),
      await client.deploy("shop", "2", { ...quick, nodes, isWhole: true }),
      await client.deploy("shop", "3", { ...quick, tags: { role: "web" } }),
      await client.deploy("shop", "bad", { ...quick, nodes }),
    ];
    expect(reports.map(({ targets }) => targets.isFiltered)).toEqual([false, false, true, true]);
    expect(codes(reports[3]!)).toBe("script-failed too-many-failures");
    for (const index of [1, 2]) await restart(index);
    for (const live of reports) {
      const past = await client.runResult(live.id);
      expect([past.targets, past.stop, codes(past)]).toEqual([live.targets, live.stop, codes(live)]);
    }
  });

  test("a target that dies before its turn is lost, and the other members remember that", async () => {
    const { agents, client, openGate, untilFile } = await startSites(`touch began; ${gate}`, 3);
    const deployed = client.deploy("shop", "1", { ...quick, minAvailable: 0 });
    await untilFile("began");
    await agents[1]!.shutdown();
    openGate();
    const live = await deployed;
    expect(live.results.slice(0, 2)).toMatchObject([
      { code: "ok" },
      { status: "unreachable", code: "lost", reason: expect.stringMatching(/^contact was lost: /) },
    ]);
    const [past] = (await client.listRuns()).runs;
    expect(past!.targets).toEqual({
      ...live.targets,
      unreported: [{ node: "web-2", status: "unreachable", code: "lost" }],
    });
    expect(past!.problems.map(({ code }) => code)).toEqual(["missed", "missing-reports"]);
  });

  test("a deploy that its caller stops, or that would leave too few instances, says so", async () => {
    const { client } = await startSites("true");
    const stopping = new AbortController();
    const onProgress = ({ kind }) => kind === "started" && stopping.abort();
    const stopped = await client.deploy("shop", "1", { ...quick, onProgress, stopSignal: stopping.signal });
    expect([stopped.stop, (await client.runResult(stopped.id)).stop]).toEqual(Array(2).fill({ code: "interrupted" }));
    const blocked = await client.deploy("shop", "2", { ...quick, minAvailable: 2, healthTimeoutMs: 200 });
    expect(codes(blocked)).toBe("below-minimum below-minimum");
  });

  test("the request to one of 10,000 targets is small", () => {
    const nodes = Array.from({ length: 10_000 }, (_, at) => `web-${at}`);
    const request = buildRunRequest({ name: "job", isFiltered: false, options: { user: "ann" }, targets: { nodes } });
    expect(encodeFrame(request).length).toBeLessThan(1_000);
  });
});
