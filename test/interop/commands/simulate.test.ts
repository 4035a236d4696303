/** `serf simulate` as users call it. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type CommandResult, startCommand } from "../../support/agents/serf-command.ts";
import { useSandbox } from "../../support/sandbox.ts";

const small = ["simulate", "-nodes=20", "-profile=local", "-loss=5%", "-kill=2", "-event", "-quiet=2s"];
const sandbox = useSandbox();

/** Runs the command to its end, however long a busy machine computes. */
async function run(args: readonly string[]): Promise<CommandResult> {
  const command = sandbox.startCommand("ours", args);
  const code = await command.exited;
  return { code, stdout: command.stdout, stderr: command.stderr };
}

test("serf simulate prints a chart and statistics, and the same output for the same seed", async () => {
  const { code, stdout, stderr } = await run([...small, "-seed=7"]);
  expect([code, stderr]).toEqual([0, ""]);
  for (const line of ["100 %┤", "Event received by +19 of 19 nodes", "Failures detected by all nodes +2 of 2", "kB/s"])
    expect(stdout).toMatch(new RegExp(line));
  expect((await run([...small, "-seed=7"])).stdout).toBe(stdout);
});

test("serf simulate prints the output that docs/guides/SIMULATE.md shows", async () => {
  const page = readFileSync("docs/guides/SIMULATE.md", "utf8");
  const [, words = "", shown] = /^```\n\$ serf (simulate .*)\n([^`]*)```/m.exec(page) ?? [];
  expect((await run(words.split(" "))).stdout, "copy the output into docs/guides/SIMULATE.md").toBe(shown);
});

test("serf simulate prints JSON, and writes a self-contained HTML report", async () => {
  const path = join(await sandbox.folder(), "report.html");
  const { code, stdout } = await run([...small, "-format=json", "-html", path, "-set=suspicionMult=2"]);
  expect(code).toBe(0);
  const report = JSON.parse(stdout);
  expect(report).toMatchObject({ phase: "done", interrupted: false, options: { memberlist: { suspicionMult: 2 } } });
  expect(report.failures.knownToAll).toBe(2);
  const page = readFileSync(path, "utf8");
  expect(page.match(/<svg /g)).toHaveLength(4);
  expect(page).not.toMatch(/<script|<link|src=|url\(http/);
});

test("serf simulate -versus compares two settings over several seeds", async () => {
  const path = join(await sandbox.folder(), "report.html");
  const compared = [...small, "-nodes=12", "-seeds=3", "-versus=-set dissemination=timer", "-html", path];
  const text = await run(compared);
  expect([text.code, text.stderr]).toEqual([0, ""]);
  expect(text.stdout).toMatch(/Event received by half of the nodes after .* times as much/);
  expect(readFileSync(path, "utf8")).toContain("dissemination=timer");
  const { versus, seeds, differences } = JSON.parse((await run([...compared, "-format=json"])).stdout);
  expect([versus, seeds]).toEqual(["-set dissemination=timer", 3]);
  const last = differences.find(({ name }: { readonly name: string }) => name === "eventMedianMs");
  expect(last).toMatchObject({ isClear: true, before: { mean: expect.any(Number), deviation: expect.any(Number) } });
});

test("serf simulate runs a scenario file with its checks, and prints how to repeat a failed run", async () => {
  const path = join(await sandbox.folder(), "scenario.json");
  const steps = [
    { kind: "addNodes", count: 3 },
    { kind: "wait", ms: 5_000 },
    { kind: "crash", nodes: ["n2"] },
  ];
  writeFileSync(path, JSON.stringify({ profile: "local", steps: [...steps, { kind: "calm" }] }));
  const passed = await run(["simulate", "-scenario", path]);
  expect([passed.code, passed.stdout]).toEqual([0, expect.stringMatching(/Verdict +passed/)]);
  const impossible = { kind: "expect", of: "n2", status: "alive" };
  writeFileSync(path, JSON.stringify({ profile: "local", steps: [...steps, impossible] }));
  expect((await run(["simulate", "-scenario", path, "-seed=3"])).code).toBe(0);
  writeFileSync(
    path,
    JSON.stringify({ profile: "local", steps: [...steps, { kind: "wait", ms: 60_000 }, impossible] }),
  );
  const failed = await run(["simulate", "-scenario", path, "-seed=3"]);
  expect(failed.code).toBe(1);
  expect(failed.stdout).toContain(`To repeat this run: serf simulate -scenario ${path} -seed 3`);
});

test("serf simulate prints its partial results on Ctrl-C, and exits with code 130", async () => {
  let code: number | string = "";
  // A Ctrl-C that comes before the command listens ends it at once: then the next one waits longer.
  for (let delayMs = 500; delayMs <= 16_000; delayMs *= 2) {
    const command = startCommand("ours", ["simulate", "-nodes=60", "-quiet=1h", "-format=json"]);
    const interrupt = setTimeout(() => command.signal("SIGINT"), delayMs);
    code = await command.exited.finally(() => clearTimeout(interrupt));
    if (code === "SIGINT") continue;
    expect(JSON.parse(command.stdout).interrupted).toBe(true);
    break;
  }
  expect(code).toBe(130);
});
