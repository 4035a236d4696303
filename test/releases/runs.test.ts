/** `serf run` with a release as the command, the local agent and a target. */

import { execFileSync } from "node:child_process";
import { beforeAll, describe, expect, test } from "vitest";
import { useSandbox } from "../support/sandbox.ts";
import { isAtLeast, root as today } from "./builds.ts";
import { Machine } from "./machine.ts";

const { RELEASE_VERSION: version = "", RELEASE_FOLDER: release = "" } = process.env;
const hasRollouts = isAtLeast(version, "0.4.0");
const hasDeploys = isAtLeast(version, "0.5.0");
const confirmsDrains = isAtLeast(version, "0.6.0");

describe.skipIf(!isAtLeast(version, "0.3.0"))(`serf run with release ${version}`, async () => {
  const sandbox = useSandbox();
  const [former, current] = [await Machine.create("former", sandbox), await Machine.create("current", sandbox)];
  const runsOf = (machine: Machine) => machine.linesOf("ran").length;

  /** Today's command asks the balancers. It warns if a member of the release cannot answer. */
  const expectDrained = async (local: Machine, command: string, name: string, ...words: string[]) => {
    const { code, stdout, stderr } = await local.attemptApart(command, name, "-drain=100ms", ...words);
    expect([code, stdout]).toEqual([0, expect.stringMatching(/2 ok: current, former\n$/)]);
    const warns = command === today && !confirmsDrains;
    expect(stderr.replace(/^(current|former): .*\n/gm, "")).toMatch(
      warns ? /^Warning: the drain is not confirmed.* 0\.6\.0\..*\n$/ : /^$/,
    );
    return stdout;
  };

  beforeAll(async () => {
    const flagsOf = (machine: Machine) => [
      `-data-dir=${machine.pathOf("data")}`,
      `-event-handler=run:job=cat >>${machine.pathOf("ran")}; echo done`,
      '-service={"name":"web","port":80,"check":{"command":"true"}}',
    ];
    await former.start(release, flagsOf(former));
    await current.start(today, [...flagsOf(current), `-join=${former.address}`]);
    for (const machine of [former, current]) await machine.ask("wait", "-service=web", "-members=2");
  });

  test("a rolling run and -result work with every pairing of released and current command and agent", async () => {
    for (const command of [release, today]) {
      for (const local of [former, current]) {
        const output = await local.attempt(command, "run", "-batch=1", "-wait-healthy", "job", "v2");
        expect(output).toMatch(/^exit 0\n.*2 ok: current, former\n$/s);
        const id = /Run (\w+)/.exec(output)![1];
        expect(await local.attempt(command, "run", `-result=${id}`)).toMatch(/^exit 0\n.*former +\| done\n2 ok/s);
      }
    }
    expect([runsOf(former), runsOf(current)]).toEqual([4, 4]);
  });

  test.runIf(hasRollouts)("a run with a drain works and is listed with either version as the local agent", async () => {
    for (const [command, local] of [
      [today, former],
      [release, current],
    ] as const) {
      const output = await expectDrained(local, command, "run", "-batch=1", "-wait-healthy", "job", "v3");
      expect(await local.attempt(command, "run", "-list")).toContain(/Run (\w+)/.exec(output)![1]);
    }
  });

  test.runIf(hasDeploys)("a deploy works with every pairing of released and current command and agent", async () => {
    let deployed = 0;
    for (const command of [release, today]) {
      for (const local of [former, current]) {
        const deploy = ["deploy", "-handler=job", "web", String(++deployed)] as const;
        await expectDrained(local, command, ...deploy);
        expect(await local.attempt(command, ...deploy)).toContain(
          "2 ok: current, former (skipped: it has this version",
        );
      }
    }
  });

  test.skipIf(hasDeploys)(
    "a deploy runs nothing if a target or the local agent is a release that would take it for a plain run",
    async () => {
      const before = [runsOf(former), runsOf(current)];
      const deploy = ["deploy", "-handler=job", "web", "4"] as const;
      expect(await current.attempt(today, ...deploy)).toContain("1 refused: former (a deploy needs serf-ts 0.5.0");
      expect(await former.attempt(today, ...deploy)).toMatch(/^exit 1\n.*and cannot deploy/);
      expect([runsOf(former), runsOf(current)]).toEqual(before);
    },
  );

  test.skipIf(hasRollouts).each(["-drain=1s", "-wait-restart", "-sign=key"])(
    "serf run refuses %s if the target or the local agent is a release that would ignore it",
    async (flag) => {
      const before = [runsOf(former), runsOf(current)];
      const refusal = `(${flag.split("=")[0]} needs serf-ts 0.4.0`;
      expect(await current.attempt(today, "run", "-node=former", flag, "job", "v3")).toContain(
        `1 refused: former ${refusal}`,
      );
      expect(await former.attempt(today, "run", "-node=current", flag, "job", "v3")).toContain(
        `1 refused: current ${refusal}`,
      );
      expect([runsOf(former), runsOf(current)]).toEqual(before);
    },
  );

  test.skipIf(hasRollouts)(
    "serf run -list reports that an old release cannot list runs, as a member and as the local agent",
    async () => {
      expect(await current.attempt(today, "run", "-list")).toContain("No list from former (not supported");
      expect(await former.attempt(today, "run", "-list")).toMatch(/^exit 1\n.*the local agent is serf-ts 0.3.0/);
    },
  );
});

describe.skipIf(!isAtLeast(version, "1.0.0"))(`signed rollbacks with release ${version}`, async () => {
  const sandbox = useSandbox();
  const [former, current] = [await Machine.create("former", sandbox), await Machine.create("current", sandbox)];
  const key = former.pathOf("key");

  beforeAll(async () => {
    execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", key]);
    former.write("signers", `ann@example.com ${former.linesOf("key.pub")[0]}\n`);
    const flagsOf = (machine: Machine) => {
      const script = `cat >>${machine.pathOf("ran")}`;
      const handler = { events: "run:deploy", script, signers: former.pathOf("signers") };
      machine.write("serf.json", JSON.stringify({ event_handlers: [handler] }));
      return [
        `-data-dir=${machine.pathOf("data")}`,
        `-config-file=${machine.pathOf("serf.json")}`,
        '-service={"name":"web","port":80,"check":{"command":"true"}}',
      ];
    };
    await former.start(release, flagsOf(former));
    await current.start(today, [...flagsOf(current), `-join=${former.address}`]);
    for (const machine of [former, current]) await machine.ask("wait", "-service=web", "-members=2");
  });

  test("a signed rollback works with every pairing of released and current command and agent", async () => {
    const flags = [`-sign=${key}`, "-drain=100ms", "web"];
    await current.ask("deploy", ...flags, "good");
    let bad = 0;
    for (const command of [release, today]) {
      for (const local of [former, current]) {
        await current.ask("deploy", ...flags, `bad-${++bad}`);
        expect(await local.attempt(command, "rollback", ...flags)).toMatch(/^exit 0\n.*2 ok: current, former\n/s);
        for (const machine of [former, current])
          expect(machine.linesOf("ran").slice(-2)).toEqual([`bad-${bad}`, "good"]);
      }
    }
  });
});
