/** `serf run` with processes that are killed, cut off or interrupted, and with HashiCorp Serf. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { connectSerf } from "../../../src/client/connect.ts";
import { type Agent, type AgentOptions, waitForView } from "../../support/agents/agent.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { startCommand } from "../../support/agents/serf-command.ts";
import { whyNoNetworks } from "../../support/network/netns.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const hasNoNetworks = (await whyNoNetworks()) !== undefined;
const run = (agent: Agent, ...args: string[]) => commandHere(["run", `-rpc-addr=${agent.rpcAddress}`, ...args]);
const failure = (output: RegExp) => ({ code: 1, stdout: expect.stringMatching(output) });

describe("serf run", () => {
  const sandbox = useSandbox();

  /** The handler "hold" creates the file that its payload names, and ends when NAME.go exists. */
  async function setUp() {
    const folder = await sandbox.folder();
    const handlers = [
      "run:true=true",
      `run:hold=read -r n; cd ${folder}; touch $n; while [ -e $n -a ! -e $n.go ]; do sleep 0.1; done; echo end`,
      `run:restart=echo once >> ${folder}/restarts; kill $PPID; while kill -0 $PPID 2>&-; do sleep 0.1; done`,
    ].map((handler) => `-event-handler=${handler}`);
    return {
      folder,
      start: (name: string, { args = [], ...options }: Partial<AgentOptions> = {}) =>
        sandbox.startAgent({ kind: "ours", name, profile: "lan", args: [...handlers, ...args], ...options }),
      began: (name: string) => waitFor(() => existsSync(`${folder}/${name}`), { what: `the run ${name}` }),
      release: (name: string) => writeFileSync(`${folder}/${name}.go`, ""),
    };
  }

  test("serf run reports unknown if a target restarts or is killed mid-run, and unreachable afterwards", async () => {
    const { folder, start, began } = await setUp();
    const a = await start("a");
    const b = await start("b", { join: [a] });
    await waitForView([a], { a: "alive", b: "alive" });
    expect(await run(a, "-node=b", "restart")).toMatchObject(failure(/1 unknown: b .*-result=/s));
    await b.process.exited;
    await waitForView([a], { a: "alive", b: "failed" });
    expect(await run(a, "-batch=1", "true")).toMatchObject(failure(/1 ok: a\n1 unreachable: b \(marked as failed/));
    const again = await start("b", { join: [a], place: b.place });
    await waitForView([a], { a: "alive", b: "alive" });
    const running = run(a, "-node=b", "hold", "x");
    await began("x");
    await again.kill();
    expect(await running).toMatchObject(failure(/1 unknown: b /));
    expect(await run(a, "-node=b", "true")).toMatchObject(failure(/1 unreachable: b /));
    expect(readFileSync(`${folder}/restarts`, "utf8")).toBe("once\n");
  });

  test("with data_dir, serf run gets a script's result after its agent is killed, and marks the output gap", async () => {
    const { folder, start, began, release } = await setUp();
    const args = [`-data-dir=${folder}/data`];
    const a = await start("a");
    const b = await start("b", { join: [a], args });
    await waitForView([a], { a: "alive", b: "alive" });
    const running = run(a, "-node=b", "hold", "x");
    await began("x");
    await b.kill();
    release("x");
    const again = await start("b", { join: [a], place: b.place, args });
    expect(await running).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/may be missing here]\nb \| end\n1 ok: b/),
    });
    const restarting = run(a, "-node=b", "-wait-restart", "restart");
    await again.process.exited;
    await start("b", { join: [a], place: b.place, args });
    expect((await restarting).code).toBe(0);
  });

  test.skipIf(process.platform !== "linux").each([
    ["with", true],
    ["without", false],
  ])("%s data_dir, a script reads all of a large input from a pipe after its agent is killed", async (_, saves) => {
    const { folder, start, began, release } = await setUp();
    const hold = `cd ${folder}; touch x; while [ -e x -a ! -e x.go ]; do sleep 0.1; done`;
    const handler = `-event-handler=run:count=${hold}; test -p /dev/stdin && wc -c </dev/stdin >count`;
    const agent = await start("a", { args: [handler, ...(saves ? [`-data-dir=${folder}/data`] : [])] });
    const client = await connectSerf({ address: agent.rpcAddress });
    void client.run("count", Buffer.alloc(1_000_000)).catch(() => undefined);
    await began("x");
    await agent.kill();
    client.close();
    release("x");
    await waitFor(() => expect(readFileSync(`${folder}/count`, "utf8")).toBe("1000000\n"), { what: "the count" });
  });

  test.each(["SIGTERM", "SIGHUP"] as const)(
    "serf run prints its summary on %s, and releases its targets",
    async (signal) => {
      const { start, began } = await setUp();
      const a = await start("a");
      await start("b", { join: [a] });
      await waitForView([a], { a: "alive", b: "alive" });
      const command = sandbox.startCommand("ours", ["run", `-rpc-addr=${a.rpcAddress}`, "-batch=1", "hold", "x"]);
      await began("x");
      command.signal(signal);
      expect(await command.exited).toBe(1);
      expect(command.stdout).toMatch(/1 unknown: a .*1 skipped: b .*-result=/s);
      expect((await run(a, "-node=b", "-dry-run", "hold")).code).toBe(0);
    },
  );

  test("serf run waits after one Ctrl-C, exits after two, and exits with code 1 if its output is closed", async () => {
    const { start, began, release } = await setUp();
    const a = await start("a");
    await start("b", { join: [a] });
    await waitForView([a], { a: "alive", b: "alive" });
    const hold = async (name: string) => {
      const command = sandbox.startCommand("ours", ["run", `-rpc-addr=${a.rpcAddress}`, "-batch=1", "hold", name]);
      await began(name);
      command.signal("SIGINT");
      await waitFor(() => command.stderr.includes("Ctrl-C again"), { what: "the notice" });
      return command;
    };
    const patient = await hold("x");
    release("x");
    expect(await patient.exited).toBe(1);
    expect(patient.stdout).toContain("a | end\n1 ok: a\n1 skipped: b (interrupted)");
    const unread = await hold("y");
    unread.stopReading();
    release("y");
    expect(await unread.exited).toBe(1);
    await waitFor(() => a.log.match(/: ok after/g)?.length === 2, { what: "the end of the script" });
    const impatient = await hold("z");
    impatient.signal("SIGINT");
    expect(await impatient.exited).toBe(1);
    expect(impatient.stdout).toContain("1 unknown: a (the caller did not wait)\n1 skipped: b");
  });

  test.skipIf(requirePeer("serf") === undefined)(
    "serf run reports that HashiCorp Serf supports no runs, as a target and as the local agent",
    async () => {
      const a = await (await setUp()).start("a");
      const go = await sandbox.startAgent({ kind: "debian", name: "go", profile: "lan", join: [a] });
      await waitForView([a], { a: "alive", go: "alive" });
      expect(await run(a, "true")).toMatchObject(failure(/1 ok: a\n1 refused: go \(not supported/));
      expect(go.log).not.toContain("[ERR]");
      expect(await run(go, "true")).toMatchObject(
        failure(/^Nothing was run: the local agent is HashiCorp Serf, which has no runs/),
      );
    },
  );

  test.skipIf(hasNoNetworks)(
    "serf run needs encryption or an opt-in outside loopback, and reports unknown after a partition",
    async () => {
      const { start, began, release } = await setUp();
      const network = await sandbox.network();
      const [here, there, apart] = await network.addHosts(3);
      const keyed = await start("c", { host: apart!, key: Buffer.alloc(16, 1).toString("base64") });
      expect((await keyed.command(["run", "true"], "ours")).code).toBe(0);
      const a = await start("a", { host: here! });
      const b = await start("b", { host: there!, join: [a], args: ["-allow-unencrypted-runs"] });
      await waitForView([a], { a: "alive", b: "alive" });
      const command = startCommand("ours", ["run", "hold", "x"], {}, here!.exec);
      sandbox.onClose(() => command.kill());
      await began("x");
      await network.cut([here!], [there!]);
      release("x");
      expect(await command.exited).toBe(1);
      expect(command.stdout).toMatch(
        /1 refused: a \(.*encryption key.*loopback.*-allow-unencrypted-runs\)\n1 unknown: b /,
      );
      expect(b.log).toContain(": ok after");
    },
  );
});
