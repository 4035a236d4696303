/** Which processes end with the agent under real systemd, and which outlive it. Each test continues the one before. */

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { MachineRoom, whyNoMachineRoom } from "../../support/system/machine-room.ts";
import type { SpareSystem } from "../../support/system/spare-system.ts";
import { waitFor } from "../../support/wait-for.ts";

const obstacle = requirePeer("sudo") === undefined ? "sudo is missing" : whyNoMachineRoom();
if (obstacle !== undefined) process.stderr.write(`SKIPPED: ${obstacle}; serf cleanup is not tested\n`);

/** As nginx does, it leaves its parent and its session, and writes its title over its environment. */
const daemon = `#!/bin/sh
exec setsid -f perl -e '$0 = "daemon $ARGV[0]"; sleep' "$1-$(id -un)" </dev/null >/dev/null 2>&1`;
const daemons = (name: string) => `/srv/daemon ${name}; sudo /srv/daemon ${name}`;
const config = { bind: "127.0.0.1", event_handlers: [`user=${daemons("handler")}`, `run:start=${daemons("run")}`] };
const ofHandler = ["handler-root", "handler-serf"];
const ofRun = ["run-root", "run-serf"];
const dropIns = "/etc/systemd/system/serf-ts.service.d";

describe.skipIf(obstacle !== undefined)("the systemd unit", () => {
  const sandbox = useSandbox();
  let system: SpareSystem;

  function run(script: string): string {
    const { status, output } = system.run(`set -e\n${script}`);
    expect(status, output).toBe(0);
    return output;
  }

  async function expectDaemons(...names: readonly string[]): Promise<void> {
    const running = () => (run("ps -e -o args=").match(/(?<=^daemon )\S+/gm) ?? []).sort();
    await waitFor(() => expect(running()).toEqual(names), { what: `only the daemons [${names}]` });
  }

  /** Ends all processes of the unit, and starts it with these further settings. */
  function startAnew(...settings: readonly string[]): void {
    run(`systemctl stop serf; systemctl kill -s KILL serf || true
      mkdir -p ${dropIns}; printf '%s\\n' '[Service]' '${settings.join("\n")}' >${dropIns}/test.conf
      systemctl daemon-reload; systemctl reset-failed; systemctl start serf`);
  }

  beforeAll(async () => {
    const build = [join(import.meta.dirname, "../../../scripts/package-deb.mjs"), `--out=${await sandbox.folder()}`];
    const room = await MachineRoom.open(sandbox, execFileSync(process.execPath, build, { encoding: "utf8" }).trim());
    system = await room.boot("web", "10.0.0.1/24");
    run(`cat >/srv/daemon <<'END'\n${daemon}\nEND
      chmod +x /srv/daemon
      echo 'serf ALL=(root) NOPASSWD: /srv/daemon' >/etc/sudoers.d/serf
      mkdir /etc/serf; echo '${JSON.stringify(config)}' >/etc/serf/serf.json
      dpkg --force-depends -i /package.deb`);
  }, 400_000);

  test("a stop ends the daemons of handlers and plugins, also those of root", async () => {
    const programs = [{ name: "p", command: ["sh", "-c", "sudo /srv/daemon plugin; exec sleep infinity"] }];
    run(`serf event start; serf plugin install process 'programs=${JSON.stringify(programs)}'`);
    await expectDaemons(...ofHandler, "plugin-root");
    run("systemctl stop serf; rm /var/lib/serf/plugins/process.json");
    await expectDaemons();
  });

  test("the daemons of a run outlive a restart and a stop, and a handler's sudo only the restart", async () => {
    startAnew();
    run("serf run start; serf event start");
    await expectDaemons(...ofHandler, ...ofRun);
    run("systemctl restart serf");
    await expectDaemons("handler-root", ...ofRun);
    run("systemctl stop serf");
    await expectDaemons(...ofRun);
  });

  test("a handler that stops its own agent outlives that stop, and other handlers do not", async () => {
    run(`echo 'setsid -w -f systemctl stop serf && /srv/daemon finished' >/srv/stop
      echo 'serf ALL=(root) NOPASSWD: /bin/sh /srv/stop' >/etc/sudoers.d/stop`);
    startAnew('Environment="SERF_EVENT_HANDLERS=query:stop=sudo /bin/sh /srv/stop"');
    run("serf event start");
    await expectDaemons(...ofHandler);
    run("serf query -timeout=1s stop || true");
    await expectDaemons("finished-root");
  });

  /** Starts a handler that holds a lock until `program` ends. It needs a moment and a further process to remove it. */
  async function startLocking(program: string): Promise<void> {
    run(`cat >/srv/lock <<'END'
      trap 'echo stopping; sleep 0.2 && rm "/run/lock/$USER"; exit' TERM
      touch "/run/lock/$USER"; "$@"\nEND
      echo 'serf ALL=(root) NOPASSWD: /bin/sh /srv/lock *' >/etc/sudoers.d/lock
      echo '$0 = "daemon job"; sleep' >/srv/job.pl`);
    startAnew(`Environment="SERF_EVENT_HANDLERS=member-join=/bin/sh /srv/lock ${program}"`);
    await expectDaemons("job");
  }
  const locks = () => run("ls /run/lock").match(/^(root|serf)$/gm) ?? [];
  const graceMs = 5_000;
  /** Returns how long the unit has needed to stop. The start is left out, because a busy machine needs seconds for it. */
  function measureStopMs(command: "stop" | "restart"): number {
    run(`systemctl ${command} serf`);
    const timeMsOf = (change: string) => Number(run(`systemctl show -P ${change}TimestampMonotonic serf`)) / 1_000;
    const stopMs = timeMsOf("InactiveEnter") - timeMsOf("ActiveExit");
    expect(stopMs).toBeGreaterThan(0);
    return stopMs;
  }

  test.each([
    ["a handler", "perl /srv/job.pl", ["serf"]],
    ["a handler and its sudo", "sudo /bin/sh /srv/lock perl /srv/job.pl", ["root", "serf"]],
  ])("a stop lets %s clean up after SIGTERM, and waits no longer than that", async (_, program, held) => {
    await startLocking(program);
    expect(locks()).toEqual(held);
    expect(measureStopMs("stop")).toBeLessThan(graceMs);
    expect(locks()).toEqual([]);
  });

  test("a restart neither signals the program of a handler's sudo nor waits for it", async () => {
    run(`echo 'sudo /bin/sh /srv/lock perl /srv/job.pl & wait' >/srv/sudo`);
    await startLocking("/bin/sh /srv/sudo");
    run("echo >/srv/sudo");
    expect(measureStopMs("restart")).toBeLessThan(graceMs);
    expect(locks()).toContain("root");
    await expectDaemons("job");
  });

  test("a process that ignores SIGTERM is killed after 5 seconds, also if only its parent showed its origin", async () => {
    run(`echo '$SIG{TERM} = "IGNORE"; $0 = "daemon deaf"; sleep' >/srv/deaf.pl`);
    startAnew(`ExecStartPost=/usr/bin/setsid -f /bin/sh -c "env -i setsid perl /srv/deaf.pl & wait"`);
    await expectDaemons("deaf");
    expect(measureStopMs("stop")).toBeGreaterThan(graceMs);
    expect(run("systemctl show -P Result serf")).toBe("success\n");
    await expectDaemons();
  });

  test("a unit that cleans up as the user serf ends that user's daemons, except those of runs", async () => {
    startAnew("ExecStopPost=", "ExecStopPost=-/usr/bin/serf cleanup");
    run("serf run start; serf event start");
    await expectDaemons(...ofHandler, ...ofRun);
    run("systemctl restart serf");
    await expectDaemons("handler-root", ...ofRun);
  });

  test("a process of unknown origin is ended only if its environment shows that it is not of a run", async () => {
    const sleeper = (name: string) => `setsid -f bash -c 'exec -a "daemon ${name}" sleep infinity'`;
    run(`cat >/srv/old <<'END'\n${daemons("old")}; ${sleeper("plain")}; SERF_RUN_ID=1 ${sleeper("run")}\nEND`);
    startAnew("ExecStartPost=/bin/sh /srv/old");
    await expectDaemons("old-root", "old-serf", "plain", "run");
    run("systemctl stop serf");
    await expectDaemons("old-root", "old-serf", "run");
  });

  test("root loads no file that the agent's environment names", () => {
    run(`echo 'require("fs").writeFileSync("/var/lib/serf/loaded-" + process.getuid(), "")' >/var/lib/serf/hook.cjs`);
    startAnew("Environment=NODE_OPTIONS=--require=/var/lib/serf/hook.cjs");
    run('systemctl stop serf; test -e "/var/lib/serf/loaded-$(id -u serf)"');
    expect(run("find /var/lib/serf -name loaded-0")).toBe("");
  });

  test("a stop of the hardened unit spares a run, and the handlers of an agent in another unit", async () => {
    run(`cp /usr/share/doc/serf-ts/examples/hardened.conf ${dropIns}
      systemd-run --uid=serf serf agent -bind=127.0.0.1:0 -rpc-addr=127.0.0.1:0 '-event-handler=/srv/daemon other'`);
    startAnew();
    run("serf run start || true; serf event start");
    await expectDaemons("handler-serf", "other-serf", "run-serf");
    run("systemctl stop serf");
    await expectDaemons("other-serf", "run-serf");
  });
});
