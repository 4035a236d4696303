/** `serf run` and `client.run` with agents in this process, real sockets and real scripts. */

import { execSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { findUnmetConditions } from "../../../src/cli/wait-conditions.ts";
import type { RunProgress } from "../../../src/client/index.ts";
import { leasePort } from "../../support/network/ports.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";
import { gate, start, statuses } from "./run-cluster.ts";

describe.skipIf(process.platform === "win32")("serf run", () => {
  test("serf run -batch stops at the first failure, and prints a command that runs the rest", async () => {
    const script =
      'read -r v || exit; [ $SERF_SELF_NAME = web-2 -a ! -e go ] && echo "disk full" >&2 && exit 3; printf $v';
    const { serf, log, openGate } = await start(script, [{}, {}, { nodeName: "web-10" }]);
    const { code, stdout } = await serf("-batch=1", "job", "v2");
    expect(stdout.split("\n")).toEqual([
      expect.stringMatching(/^Run \w{12}: job on 3 members$/),
      "web-1  | v2",
      "web-2  | disk full",
      "1 ok: web-1",
      "1 failed: web-2 (exit status 3)",
      "1 skipped: web-10 (stopped after 1 failure)",
      "",
      "To repeat the run for the rest:",
      "  serf run -batch=1 -node=web-2 -node=web-10 job v2",
      "",
    ]);
    expect(code).toBe(1);
    expect(log.join("\n")).toMatch(/\[ERR\] agent: Run \w+ of 'job' by \S*web-1: failed after \S+: exit status 3/);
    openGate();
    const again = await serf("-batch=1", "-node=web-2", "-node=web-10", "job", "v2");
    expect(again).toMatchObject({ code: 0, stdout: expect.stringContaining("2 ok: web-2, web-10") });
  });

  test("serf run without -batch runs on all targets, and -result prints the same JSON again", async () => {
    const web = { tags: { role: "web" } };
    const { serf } = await start("echo $SERF_EVENT $SERF_RUN_NAME $SERF_RUN_FROM; [ $SERF_SELF_NAME != web-1 ]", [
      web,
      { tags: { role: "webmail" } },
      web,
    ]);
    const run = await serf("-format=json", "-tag=role=web", "job");
    const { id, results } = JSON.parse(run.stdout);
    expect(results).toMatchObject([
      { node: "web-1", status: "failed", exit_code: 1, output: "run job web-1\n", duration_ms: expect.any(Number) },
      { node: "web-3", status: "ok", exit_code: 0, output_cut: false },
    ]);
    expect(await serf("-format=json", `-result=${id}`)).toEqual(run);
    expect((await serf("-result=other")).code).toBe(1);
  });

  test("serf run starts only a run:NAME handler with matching tags, and no batch if a target lacks it", async () => {
    const others = { eventHandlers: ["true", "*=true", "user:job,query:job,run:other=true"] };
    const { serf, client, path } = await start("touch ran", [{ tags: { role: "web" } }, others, {}], {
      tags: { role: "web" },
    });
    expect(await serf("-dry-run", "job")).toMatchObject({
      code: 1,
      stdout: expect.stringContaining("1 would run: web-1"),
    });
    expect((await serf("-dry-run", "-node=web-1", "job")).code).toBe(0);
    expect(statuses(await client.run("job", "", { batch: 1 }))).toBe("skipped refused refused");
    expect(existsSync(path("ran"))).toBe(false);
    expect(statuses(await client.run("job"))).toBe("ok refused refused");
  });

  test("serf run fails and runs nothing if a filter or an option is invalid", async () => {
    const { serf, client, path } = await start("touch ran", [{}]);
    for (const flags of [
      "-tag=role=db",
      "-node=web-1 -node=wbe-2",
      "-node=",
      "-node=(",
      "-batch=0",
      "-batch=",
      "-format=xml",
      "-result=",
      "-wait-healthy",
    ])
      expect((await serf(...flags.split(" "), "job")).code, flags).toBe(1);
    await expect(client.run("job", "", { filterNodes: ["x"] } as object)).rejects.toThrow(
      'unknown option "filterNodes"',
    );
    expect(existsSync(path("ran"))).toBe(false);
  });

  test("each alternative in a run's filter must match the whole node name or tag value", async () => {
    const { client } = await start("true", [
      { tags: { role: "web" } },
      { nodeName: "web-10", tags: { role: "webmail" } },
    ]);
    for (const targets of [{ nodes: ["web-1|web-2"] }, { tags: { role: "web|api" } }])
      expect((await client.run("job", "", targets)).results).toMatchObject([{ node: "web-1" }]);
  });

  test("serf run refuses to target all members while the agent has not joined its cluster", async () => {
    const { port, release } = await leasePort();
    onTestFinished(release);
    const { serf, path } = await start("touch ran", [{ retryJoin: [`127.0.0.1:${port}`] }]);
    expect(await serf("job")).toMatchObject({ code: 1, stdout: expect.stringContaining("has not joined its cluster") });
    expect(existsSync(path("ran"))).toBe(false);
    expect((await serf("-node=web-1", "job")).code).toBe(0);
  });

  test("serf run on a lone seed refuses to target all members, and suggests a command that works", async () => {
    const { port, release } = await leasePort();
    onTestFinished(release);
    const address = `127.0.0.1:${port}`;
    const { client, serf } = await start("true", [{ bind: address, retryJoin: [address] }]);
    const conditions = { joined: true, members: 0, name: "", tags: [] };
    await expect.poll(() => findUnmetConditions(client, conditions), { timeout: 10_000 }).toEqual([]);
    const advice = expect.stringMatching(/"serf wait -members=2" first, .* -node=web-1\n$/);
    expect(await serf("job")).toMatchObject({ code: 1, stdout: advice });
    expect((await serf("-node=web-1", "job")).code).toBe(0);
  });

  test("the retry command of serf run selects exactly the failed members, even with unusual names", async () => {
    const names = ["a.b", "a-b", "it's|$(x)"].map((nodeName) => ({ nodeName }));
    const { serf } = await start('[ "$SERF_SELF_NAME" = a-b ]', names);
    const repeat = (await serf("job")).stdout.split("serf run ")[1];
    const words = execSync(`printf '%s\\n' ${repeat}`, { encoding: "utf8" }).trim().split("\n");
    expect((await serf(...words)).stdout).toContain("on 2 members\n2 failed: a.b, it's|$(x) (");
  });

  test("a run times out at the shorter of its own and the handler's limit, even if the script exits with 0", async () => {
    const { client } = await start(`trap 'exit 0' TERM; ${gate}`, [{}], { timeout: "300ms" });
    for (const [timeoutMs, limit] of [
      [100, "100ms"],
      [60_000, "300ms"],
    ] as const) {
      const { results } = await client.run("job", "", { timeoutMs });
      expect(results).toMatchObject([
        { status: "timeout", exitCode: undefined, reason: `time limit of ${limit} exceeded` },
      ]);
    }
  });

  test("a run delivers a payload of 16 MiB unchanged, and rejects one byte more", async () => {
    const { client, path } = await start("cat > $SERF_SELF_NAME", [{}, {}]);
    const payload = randomBytes(16 * 1024 * 1024);
    expect((await client.run("job", payload)).ok).toBe(true);
    for (const name of ["web-1", "web-2"]) expect(readFileSync(path(name)).equals(payload)).toBe(true);
    await expect(client.run("job", new Uint8Array(payload.length + 1))).rejects.toThrow("larger than 16 MiB");
  });

  test("serf run escapes control characters, and prefixes each output line with the node name", async () => {
    const { serf } = await start("printf 'a\\033[2J\\rb\\r\\n\\303'; sleep 0.05; printf '\\244'", [{}]);
    expect((await serf("job")).stdout).toContain("web-1 | a\\x1b[2J\nweb-1 | b\nweb-1 | ä\n1 ok");
  });

  test("a run streams all output to a slow reader with backpressure, and marks the result as truncated", async () => {
    const { client, path } = await start("seq 5000000 | tee all; touch done", [{}, {}]);
    const hash = createHash("sha1");
    const untilBlocked = async () => {
      for (let size = -1; size < statSync(path("all")).size; await sleep(700)) size = statSync(path("all")).size;
    };
    let stall: Promise<boolean> | undefined;
    const onProgress = (progress: RunProgress) => {
      if (progress.kind !== "output") return;
      hash.update(progress.text);
      stall ??= client
        .members()
        .then(untilBlocked)
        .then(() => existsSync(path("done")));
      return stall;
    };
    const [result] = (await client.run("job", "", { nodes: ["web-2"], onProgress })).results;
    expect(await stall).toBe(false);
    const all = readFileSync(path("all"));
    expect(hash.digest("hex")).toBe(createHash("sha1").update(all).digest("hex"));
    expect([result?.outputCut, result?.output === all.subarray(-1024 * 1024).toString()]).toEqual([true, true]);
  });

  test("a run's script finishes without its caller, blocks a second run meanwhile, and keeps its result", async () => {
    const { client, serf, openGate, untilFile } = await start(`touch began; ${gate}; seq 500000`, [{}, {}]);
    const leave = new AbortController();
    const running = client.run("job", "", { batch: 1, signal: leave.signal });
    await untilFile("began");
    leave.abort();
    const report = await running;
    expect(statuses(report)).toBe("unknown skipped");
    expect((await serf("-node=web-1", "job")).stdout).toContain(`refused: web-1 (busy with run ${report.id})`);
    expect((await client.runResult(report.id)).results[0]).toMatchObject({
      status: "unknown",
      reason: "still running",
    });
    openGate();
    await waitFor(async () => statuses(await client.runResult(report.id)) === "ok unknown", { what: "the result" });
    const { code, stdout } = await serf(`-result=${report.id}`);
    expect(stdout).toMatch(/^web-1 \| \[earlier output was cut\].*500000.*The run had 2 targets/s);
    expect(code).toBe(1);
  });

  test("a run reports its targets as unknown or skipped if the local agent stops", async () => {
    const { agents, client, untilFile } = await start(`touch began; ${gate}`);
    const running = client.run("job", "", { nodes: ["web-[23]"], batch: 1, maxFailures: 5, pauseMs: 600_000 });
    await untilFile("began");
    await agents[0]!.shutdown();
    expect(statuses(await running)).toBe("unknown skipped");
  });

  test("with -wait-healthy, the next batch starts only after the last batch has passed fresh checks", async () => {
    const states = mkdtempSync(join(tmpdir(), "serf-ts-"));
    onTestFinished(() => rmSync(states, { recursive: true }));
    const checked = (name: string, interval: string) => ({
      services: [
        JSON.stringify({ name: "api", port: 9000, check: { command: `test ! -e ${states}/${name}`, interval } }),
      ],
    });
    const { agents, client } = await start(`touch ${states}/$SERF_SELF_NAME`, [
      checked("web-1", "200ms"),
      checked("web-2", "200ms"),
      checked("web-3", "1h"),
    ]);
    await waitFor(() => agents.every(({ serf }) => serf.localMember.tags["svc.api"] === "9000:up"), {
      what: "verdicts",
    });
    const steps: string[] = [];
    const onProgress = (progress: RunProgress) => {
      if (progress.kind === "started") steps.push(`${progress.node} started`);
      if (progress.kind !== "checking") return;
      setTimeout(() => {
        steps.push(`${progress.node} recovered`);
        rmSync(join(states, progress.node), { force: true });
      }, 300);
    };
    expect((await client.run("job", "", { nodes: ["web-[12]"], batch: 1, waitHealthy: true, onProgress })).ok).toBe(
      true,
    );
    expect(steps).toEqual(["web-1 started", "web-1 recovered", "web-2 started", "web-2 recovered"]);
    const stale = await client.run("job", "", { nodes: ["web-3"], waitHealthy: true, healthTimeoutMs: 300 });
    expect(stale.results).toMatchObject([
      { status: "failed", exitCode: 0, reason: expect.stringMatching(/^not healthy after 300ms/) },
    ]);
  });

  test("serf run rejects an empty selection, and explains how to select members without a tag", async () => {
    const { client, serf, path } = await start("touch $SERF_SELF_NAME", [{ tags: { env: "staging" } }, {}]);
    const values = ["", "|", "(|)", "staging|", "(|staging)", undefined as never, [], ["staging", ""]];
    const empty = [{ nodes: [] }, { tags: {} }, { nodes: [], tags: { env: "staging" } }];
    for (const selection of [...empty, ...values.map((env) => ({ tags: { env } }))])
      await expect(client.run("job", "", selection), JSON.stringify(selection)).rejects.toThrow(/ empty\. To /);
    expect(await serf("-tag", "env=", "job")).toMatchObject({ code: 1, stdout: expect.stringContaining("'env=^$'") });
    const ran = () => ["web-1", "web-2"].filter((name) => existsSync(path(name)));
    expect(ran()).toEqual([]);
    expect((await serf("-tag", "env=^$", "job")).code).toBe(0);
    expect(ran()).toEqual(["web-2"]);
    expect(statuses(await client.run("job", "", { nodes: ["web-1"], tags: {} }))).toBe("ok");
    expect(statuses(await client.run("job", "", { tags: { env: "staging(|-eu)|a\\|" } }))).toBe("ok");
    expect(statuses(await client.run("job"))).toBe("ok ok");
  });

  test("a run handler without a script refuses runs, and the agent warns about it at startup", async () => {
    const handlers = ["run:job=", "run:job= \t", "run:job=# later"].map((handler) => ({ eventHandlers: [handler] }));
    const { client, log } = await start("unused", handlers);
    const { results } = await client.run("job");
    expect(results).toMatchObject(Array(3).fill({ status: "refused", reason: expect.stringMatching(/has no script/) }));
    expect(log.filter((line) => line.includes("run:job has no script, and refuses"))).toHaveLength(3);
  });

  test("a run continues during a key rotation", async () => {
    const [encryptKey, next] = [randomBytes(32).toString("base64"), randomBytes(32)];
    const { client, openGate, untilFile } = await start(`echo a; touch began; ${gate}; echo b`, [
      { encryptKey },
      { encryptKey },
    ]);
    const running = client.run("job", "", { nodes: ["web-2"] });
    await untilFile("began");
    await client.installKey(next);
    await client.useKey(next);
    await client.removeKey(encryptKey);
    openGate();
    expect((await running).results).toMatchObject([{ status: "ok", output: "a\nb\n" }]);
  });
});
