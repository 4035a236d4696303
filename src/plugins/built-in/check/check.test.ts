/** The plugin in virtual time, with commands whose results the test chooses. */

import { describe, expect, test } from "vitest";
import { SerfError } from "../../../base/errors.ts";
import { resolveOptions } from "../../../base/options/options.ts";
import { describeTarget } from "../../../checks/probe-choice.ts";
import type { PluginContext, ProcessResult } from "../../plugin.ts";
import { createPluginBench, type PluginBench } from "../../runtime/bench.ts";
import { BenchTimers } from "../../runtime/bench-timers.ts";
import { Scheduler } from "../../runtime/scheduler.ts";
import { plugin } from "./index.ts";
import { type CheckPluginOptions, taggedCheckFields as checkFields } from "./options.ts";

/** Creates a bench. A test sets a command's outcome in `results`, by command line. The default is exit code 0. */
function benchOf(checks: readonly object[], tags: Readonly<Record<string, string>> = {}) {
  const results: Record<string, Partial<ProcessResult>> = {};
  const bench = createPluginBench(plugin, {
    fileOptions: { checks },
    members: [{ name: "self", tags }],
    run: ([, , line = ""]) => results[line] ?? {},
  });
  return { bench, results };
}

const web = { name: "web", command: "web", interval: "1s" };

async function tagsAfter(bench: PluginBench, ms: number) {
  await bench.advance(ms);
  return bench.tags;
}

describe("the check plugin's tag", () => {
  test("the check tag follows the first result at once, and later results according to rise and fall", async () => {
    const { bench, results } = benchOf([{ ...web, fall: 2, rise: 3 }], { role: "web" });
    results["web"] = { exitCode: 2, stderr: "no answer\nat all" };
    await bench.start();
    expect([bench.tags, bench.status]).toEqual([{ role: "web", check: "down" }, "0 of 1 up"]);
    expect(bench.problem).toBe("web is down: exit code 2");
    results["web"] = {};
    expect(await tagsAfter(bench, 2000)).toMatchObject({ check: "down" });
    expect(await tagsAfter(bench, 1000)).toMatchObject({ check: "up" });
    expect([bench.status, bench.problem]).toEqual(["1 of 1 up", undefined]);
    results["web"] = { timedOut: true };
    expect(await tagsAfter(bench, 1000)).toMatchObject({ check: "up" });
    expect(await tagsAfter(bench, 1000)).toMatchObject({ check: "down" });
    expect(bench.problem).toBe("web is down: no result in 3000 ms");
  });

  test("a check can set and remove the role tag without changing other tags", async () => {
    const { bench, results } = benchOf([{ ...web, tag: "role=web", rise: 1 }], { role: "web", zone: "a" });
    await bench.start();
    expect(bench.tags).toEqual({ role: "web", zone: "a" });
    results["web"] = { exitCode: 1 };
    expect(await tagsAfter(bench, 1000)).toEqual({ zone: "a" });
    results["web"] = {};
    expect(await tagsAfter(bench, 1000)).toEqual({ role: "web", zone: "a" });
  });

  test("a tag shared by several checks is down if one fails, and a check can have its own tag", async () => {
    const { bench, results } = benchOf([web, { ...web, command: "disk" }, { ...web, command: "api", tag: "api" }]);
    results["disk"] = { exitCode: 2 };
    await bench.start();
    expect(bench.tags).toEqual({ check: "down", api: "up" });
  });

  test("check tags stay when the plugin stops, and are reset to healthy when it is removed", async () => {
    const checks = [web, { ...web, command: "api", tag: "role=api" }, { ...web, command: "db", tag: "db" }];
    for (const [ending, left] of [
      ["stopped", { check: "down", db: "down" }],
      ["removed", { role: "api", db: "up" }],
    ] as const) {
      const { bench, results } = benchOf(checks, { role: "api" });
      for (const line of ["web", "api", "db"]) results[line] = { exitCode: 2 };
      await bench.start();
      await bench.stop(ending);
      expect(bench.tags).toEqual(left);
    }
  });

  test("the check plugin removes a stale check tag left by earlier options", async () => {
    const { bench } = benchOf([{ ...web, tag: "role=web" }], { check: "down" });
    await bench.start();
    expect(bench.tags).toEqual({ role: "web" });
  });
});

test.each([
  [{ http: "https://shop.example:8443/health?token=hush" }, "shop.example:8443/health"],
  [{ http: "http://127.0.0.1/" }, "127.0.0.1"],
  [{ tcp: "5432" }, "port 5432"],
  [{ tls: "shop.example:443" }, "shop.example:443"],
  [{ command: "test -e :80" }, "test"],
])("the unnamed check %j is called %s", (check, name) => {
  expect(describeTarget(resolveOptions(checkFields, check))).toBe(name);
});

test("a Nagios warning passes the check, appears in the status, and is reported once", async () => {
  const { bench, results } = benchOf([{ ...web, nagios: true }]);
  results["web"] = { exitCode: 1, stdout: "WARNING - load 5.1 | load1=5.1;4;8" };
  await bench.start();
  expect([bench.tags, bench.problem]).toEqual([{ check: "up" }, "web has a warning: exit code 1: WARNING - load 5.1"]);
  results["web"] = { exitCode: 1, stdout: "WARNING - load 5.2" };
  await bench.advance(1000);
  expect(bench.problem).toContain("load 5.1");
  const { text, json } = (await bench.action("status")) as { text: string; json: unknown };
  expect(json).toEqual([
    {
      name: "web",
      state: "warning",
      since: expect.stringMatching(/^\d{4}-.*Z$/),
      result: "exit code 1: WARNING - load 5.2",
      tag: "check=up",
      passed_at: expect.stringMatching(/Z$/),
      returns_in_seconds: 0,
    },
  ]);
  expect(text).toBe(
    "Check  State    For  Tag       Last result\nweb    warning  0s   check=up  exit code 1: WARNING - load 5.2",
  );
});

test("a flapping service stays down although its checks pass, and the status shows for how long", async () => {
  const { bench, results } = benchOf([{ ...web, rise: 1 }]);
  await bench.start();
  for (let count = 0; count < 4; count++) {
    results["web"] = { exitCode: 2 };
    await bench.advance(1000);
    results["web"] = {};
    await bench.advance(1000);
  }
  expect(bench.tags).toEqual({ check: "down" });
  expect(bench.problem).toBe("tag check: the service flapped, and is back within 10 minutes");
  const { text } = (await bench.action("status")) as { text: string };
  expect(text).toMatch(/^web {4}up {5}0s {3}check=down {2}exit code 0 \(flapped: back in (10m0s|9m5\ds)\)$/m);
});

test("the check plugin reports and retries a failed tag update, but not one that only timed out", async () => {
  const timers = new BenchTimers();
  const errors = [new SerfError("STATE_FILE_FAILED", "disk full"), new SerfError("TIMEOUT", "slow")];
  const problems: (string | undefined)[] = [];
  const context: Partial<PluginContext<CheckPluginOptions>> = {
    options: { checks: [resolveOptions(checkFields, { command: "web", intervalMs: 1000 })] },
    members: { self: () => ({ tags: {} }), onChange: () => () => {} } as unknown as PluginContext["members"],
    processes: {
      shell: async () => ({ exitCode: 0, stdout: "", stderr: "" }),
    } as unknown as PluginContext["processes"],
    tags: { update: () => Promise.reject(errors.shift() ?? new Error("updated once too often")) },
    scheduler: new Scheduler(timers, (error) => problems.push(String(error))),
    signal: new AbortController().signal,
    logger: { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined },
    setStatus: () => undefined,
    setProblem: (text) => problems.push(text),
  };
  await plugin.start(context as PluginContext<CheckPluginOptions>);
  for (let count = 0; count < 2; count++) {
    timers.fireNext(Number.POSITIVE_INFINITY);
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(problems).toEqual(["cannot set the tags of this node: disk full", undefined, undefined]);
});

test("restarts during maintenance do not count as flapping, and checks run at once when it ends", async () => {
  const { bench, results } = benchOf([{ ...web, interval: "1h", rise: 1 }]);
  await bench.start();
  for (let deploy = 0; deploy < 6; deploy++) {
    bench.setMember({ name: "self", tags: { ...bench.tags, "serf.maint": "" } });
    results["web"] = { exitCode: 1 };
    await bench.action("run");
    expect(bench.tags["check"]).toBe("down");
    results["web"] = {};
    bench.setMember({ name: "self", tags: { check: "down" } });
    expect(await tagsAfter(bench, 0)).toEqual({ check: "up" });
  }
});

test("the check status shows the end of a failed command's output", async () => {
  const { bench, results } = benchOf([web]);
  results["web"] = { exitCode: 1, stderr: `Traceback\n${"  at\n".repeat(5_000)}KeyError: \x1b[2J` };
  await bench.start();
  const { text, json } = (await bench.action("status")) as { text: string; json: { output: string }[] };
  expect(json[0]!.output.length).toBeLessThanOrEqual(4_096);
  expect(text).toMatch(/exit code 1\n\nOutput of web:\n.*\n {2}KeyError: \P{Cc}+$/su);
});
