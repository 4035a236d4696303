import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { commandHere } from "../../support/agents/command-here.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();

test.each(["serf", "dist/serf.cjs"])(
  "an agent started through a link to %s keeps that path, and notifies systemd when it is ready",
  async (target) => {
    const folder = await sandbox.folder();
    const path = join(folder, "serf");
    symlinkSync(join(import.meta.dirname, "../../..", target), path);
    writeFileSync(join(folder, "systemd-notify"), '#!/bin/sh\necho "$NOTIFY_SOCKET $*" >notified\n', { mode: 0o755 });
    const rpc = `-rpc-addr=127.0.0.1:${await sandbox.port()}`;
    const args = ["agent", "-bind=127.0.0.1:0", rpc, '-event-handler=echo "[$NOTIFY_SOCKET]" >handled'];
    const env = { PATH: `${folder}:${process.env["PATH"]}`, NOTIFY_SOCKET: "socket" };
    const agent = spawn(path, args, { cwd: folder, env, stdio: "ignore" });
    const exited = once(agent, "exit");
    sandbox.onClose(() => Promise.all([agent.kill("SIGKILL"), exited]));
    const expectFile = (name: string, text: string) =>
      waitFor(() => expect(readFileSync(join(folder, name), "utf8")).toBe(text), { what: `the file ${name}` });

    await expectFile("notified", "socket --ready\n");
    expect((await commandHere(["info", rpc])).code).toBe(0);
    await expectFile("handled", "[]\n");
    expect(readFileSync(`/proc/${agent.pid}/cmdline`, "utf8").split("\0")[0]).toBe([path, ...args].join(" "));
  },
);
