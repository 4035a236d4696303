/** `serf run` with a release as the command, the local agent and a target. */

import { execFileSync } from "node:child_process";
import { beforeAll, describe, expect, test } from "vitest";
import { useSandbox } from "../support/sandbox.ts";
import { root as today } from "./builds.ts";
import { Machine } from "./machine.ts";

const { RELEASE_VERSION: version = "", RELEASE_FOLDER: release = "" } = process.env;

describe(`serf run with release ${version}`, async () => {
  const sandbox = useSandbox();
  const [former, current] = [await Machine.create("former", sandbox), await Machine.create("current", sandbox)];
  const runsOf = (machine: Machine) => machine.linesOf("ran").length;

  const expectDrained = async (local: Machine, command: string, name: string, ...words: string[]) => {
    const { code, stdout, stderr } = await local.attemptApart(command, name, "-drain=100ms", ...words);
    expect([code, stdout]).toEqual([0, expect.stringMatching(/2 ok: current, former\n$/)]);
    expect(stderr.replace(/^(current|former): .*\n/gm, "")).toBe("");
    return stdout;
  };

  beforeAll(async () => {
    const flagsOf = (machine: Machine) => [
      `-data-dir=${machine.pathOf("data")}`,
      `-event-handler=run:job=cat >>${machine.pathOf("ran")}; echo done`,
      "-event-handler=run:fail=exit 3",
      '-service={"name":"web","port":80,"check":{"command":"true"}}',
      '-service={"name":"db","port":81,"check":{"command":"true"}}',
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

  test("a run with a drain works and is listed with either version as the local agent", async () => {
    for (const [command, local] of [
      [today, former],
      [release, current],
    ] as const) {
      const output = await expectDrained(local, command, "run", "-batch=1", "-wait-healthy", "job", "v3");
      expect(await local.attempt(command, "run", "-list")).toContain(/Run (\w+)/.exec(output)![1]);
    }
  });

  test("a deploy works with every pairing of released and current command and agent", async () => {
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

  test("today's command finds the codes of a deploy, whichever version has started, forwarded or stored it", async () => {
    const json = async (local: Machine, command: string, ...words: [string, ...string[]]) =>
      JSON.parse((await local.attemptApart(command, words[0], "-format=json", ...words.slice(1))).stdout);
    for (const command of [release, today]) {
      for (const local of [former, current]) {
        const repeated = await json(local, command, "deploy", "-handler=job", "web", "4");
        const failed = await json(local, command, "deploy", "-handler=fail", "-drain=100ms", "db", "1");
        for (const reader of [former, current]) {
          const { results, targets } = await json(reader, today, "run", `-result=${repeated.id}`);
          expect(results).toMatchObject([{ code: "has-version" }, { code: "has-version" }]);
          const keepsFacts = command === today && local === current && reader === current;
          expect([targets.nodes, targets.filtered]).toEqual([["current", "former"], keepsFacts ? false : undefined]);
          expect(await json(reader, today, "run", `-result=${failed.id}`)).toMatchObject({
            stop: { code: "too-many-failures" },
            results: [{ code: "script-failed" }, { code: "too-many-failures" }],
          });
        }
      }
    }
  });
});

describe(`signed rollbacks with release ${version}`, async () => {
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
