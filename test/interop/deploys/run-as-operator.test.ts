/** Runs as the production guide sets them up: a key with a passphrase, and a script of another user. */

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { gate, start } from "../../contracts/runs/run-cluster.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { RunningProcess } from "../../support/system/processes.ts";

const [python, keygen] = [requirePeer("python3"), requirePeer("ssh-keygen")];

/** Types the passphrase after a pause, in which a line of progress would be drawn. */
const typist = `
import os, pty, sys, time
def read(terminal):
    text = os.read(terminal, 4096)
    if b"passphrase" in text:
        time.sleep(2.5)
        os.write(terminal, b"some words\\n")
    return text
sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:], read, lambda _: b"")))`;

test.skipIf(!python || !keygen)(
  "ssh-keygen asks at the terminal, also on a desktop, and its prompt stays",
  async () => {
    const { agents, path } = await start("touch ran", [{}], { signers: "FOLDER/signers" });
    execFileSync(keygen!, ["-q", "-t", "ed25519", "-N", "some words", "-f", path("key")]);
    writeFileSync(path("signers"), `ann ${readFileSync(path("key.pub"), "utf8")}`);
    const command = [
      process.execPath,
      join(import.meta.dirname, "../../../dist/serf.cjs"),
      "run",
      `-sign=${path("key")}`,
      "job",
    ];
    const env = {
      SERF_RPC_ADDR: agents[0]!.rpcAddress,
      TERM: "xterm",
      DISPLAY: ":99",
      SSH_ASKPASS: "/bin/false",
      SSH_AUTH_SOCK: "",
    };
    const terminal = new RunningProcess(python!, ["-c", typist, ...command], { title: "terminal", env });
    onTestFinished(() => terminal.kill());
    expect([await terminal.exited, existsSync(path("ran"))], terminal.describe()).toEqual([0, true]);
    expect(terminal.stdout).toMatch(/Enter passphrase[^\r]*: \r\n/);
  },
);

test.skipIf(process.platform !== "linux")(
  "a handler stays busy while processes that the agent may not end still run, also after a restart",
  async () => {
    const { client, openGate, restart } = await start(gate, [{ dataDir: "data" }]);
    const kill = vi.spyOn(process, "kill").mockImplementation(() => {
      throw Object.assign(new Error("not permitted"), { code: "EPERM" });
    });
    const run = async (timeoutMs = 0) => (await client.run("job", "", { timeoutMs })).results[0]!;
    expect(await run(500)).toMatchObject({
      status: "unknown",
      reason: expect.stringMatching(/another user: .*sh \(\d+\)/),
    });
    kill.mockRestore();
    const busy = /^busy with run \w+, which has left .*sh \(\d+\).* running$/;
    expect((await run(500)).reason).toMatch(busy);
    await restart(0);
    expect((await run(500)).reason).toMatch(busy);
    openGate();
    await expect.poll(() => run()).toMatchObject({ status: "ok" });
  },
);
