/** The Debian package in a system that systemd runs. `npm test -- deb` makes that system and says where it is. */

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";
import { SpareSystem } from "../../support/system/spare-system.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const lower = process.env["SERF_TS_SPARE_SYSTEM"] ?? "";

describe.skipIf(lower === "")("the service of the Debian package", () => {
  const sandbox = useSandbox();
  let system: SpareSystem;

  const run = (script: string): string => {
    const { status, output } = system.run(script);
    expect(status, output).toBe(0);
    return output;
  };
  const show = (property: string) => run(`systemctl show --value -p ${property} serf-ts`).trim();
  /** The agent says who it is, once it runs. */
  const answers = () =>
    waitFor(() => JSON.parse(run("serf info -format=json")).agent.name as string, { what: "an answer of the agent" });

  beforeAll(async () => {
    const build = [join(root, "scripts/package-deb.mjs"), `--out=${await sandbox.folder()}`];
    const packageFile = execFileSync(process.execPath, build, { encoding: "utf8" }).trim();
    system = await SpareSystem.start({ lower, packageFile, boots: true });
    run("rm -f /usr/sbin/policy-rc.d && dpkg -i /package.deb");
  }, 400_000);

  afterAll(() => system?.close());

  test("a first installation without a configuration starts no agent, and neither does its upgrade", () => {
    run("dpkg -i /package.deb");
    expect([show("ActiveState"), show("UnitFileState")]).toEqual(["inactive", "disabled"]);
  });

  test("an upgrade restarts an agent that was started by hand", () => {
    run("systemctl start serf-ts");
    const before = show("MainPID");
    run("dpkg -i /package.deb");
    expect([show("ActiveState"), show("MainPID") === before]).toEqual(["active", false]);
  });

  test("SERF_START=yes starts the service as the user serf, also under the alias serf", async () => {
    run("dpkg --purge serf-ts && SERF_START=yes dpkg -i /package.deb");
    await answers();
    expect([show("ActiveState"), show("UnitFileState")]).toEqual(["active", "enabled"]);
    expect(run("systemctl is-active serf")).toBe("active\n");
    expect(run(`stat -c %U /proc/${show("MainPID")}`)).toBe("serf\n");
  });

  test("systemd reports the Debian service as started only once the agent answers", () => {
    run("systemctl restart serf && serf wait -timeout=0");
    run(`echo '{"start_join": ["127.0.0.1:1"]}' >/etc/serf/serf.json`);
    expect(system.run("systemctl restart serf").status).not.toBe(0);
    run("rm /etc/serf/serf.json && systemctl reset-failed serf && systemctl restart serf");
  });

  test("systemctl reload makes the Debian service apply a changed configuration", async () => {
    run(`echo '{"tags": {"role": "web"}}' >/etc/serf/serf.json && systemctl reload serf`);
    await waitFor(() => run("serf members").includes("role=web"), { what: "the tag of the changed file" });
  });

  test("a reload fails if a file is broken, and the agent keeps its configuration", () => {
    const before = show("MainPID");
    for (const file of ["/etc/serf/typo.json", "/var/lib/serf/plugins/typo.json"]) {
      run(`mkdir -p /var/lib/serf/plugins && echo '{"tag": 1}' >${file}`);
      expect(system.run("systemctl reload serf").status).not.toBe(0);
      expect([show("MainPID"), run("serf members")]).toEqual([before, expect.stringContaining("role=web")]);
      run(`rm ${file} && systemctl reload serf`);
    }
    run("rmdir /var/lib/serf/plugins");
  });

  test("the Debian service restarts after the agent is killed, but not after serf leave", async () => {
    const before = show("MainPID");
    run(`kill -9 ${before}`);
    await waitFor(() => show("ActiveState") === "active" && show("MainPID") !== before, { what: "another agent" });
    await answers();
    run("serf leave");
    await waitFor(() => show("ActiveState") === "inactive", { what: "the service to end" });
    expect([show("Result"), show("ExecMainStatus")]).toEqual(["success", "0"]);
  });

  test("the agent leaves the cluster when the Debian service is stopped", async () => {
    run("systemctl start serf");
    await answers();
    run("systemctl stop serf");
    expect([show("ActiveState"), show("ExecMainStatus")]).toEqual(["inactive", "0"]);
    expect(run("tail -n 1 /var/lib/serf/snapshot")).toBe("leave\n");
  });

  test("a restart of the Debian service neither leaves the cluster nor marks the unit as failed", async () => {
    run(`echo '{"leave_on_terminate": true}' >/etc/serf/serf.json && systemctl start serf`);
    await answers();
    const invocation = show("InvocationID");
    run("systemctl restart serf; journalctl --sync");
    const log = run(`journalctl _SYSTEMD_INVOCATION_ID=${invocation} + INVOCATION_ID=${invocation}`);
    expect(log).toContain("Stopping for a restart");
    expect(log).not.toMatch(/graceful leave|Failed with result/);
    run("rm /etc/serf/serf.json && systemctl stop serf");
  });

  test("a run script can upgrade its own agent's Debian package and still run to completion", async () => {
    const handler =
      "run:upgrade=touch /var/lib/serf/wish; until [ -e /upgraded ]; do sleep 0.1; done; env -i sleep 1; echo finished";
    run(
      `echo '{"bind": "127.0.0.1", "event_handlers": ["${handler}"]}' >/etc/serf/serf.json && systemctl restart serf`,
    );
    const before = show("MainPID");
    // The wish stands for sudo, which this system lacks.
    const output =
      run(`(until [ -e /var/lib/serf/wish ]; do sleep 0.1; done; dpkg -i /package.deb; touch /upgraded) >/dev/null &
      serf run -wait-restart -restart-timeout=40s upgrade`);
    expect(output).toMatch(/\| finished\n1 ok/);
    expect(show("MainPID")).not.toBe(before);
    run("rm /etc/serf/serf.json && systemctl stop serf");
  });

  test("an agent crash under systemd ends the programs of plugins, but not the script of a run", async () => {
    const config = { bind: "127.0.0.1", event_handlers: ["run:hold=env -i sleep 7777"] };
    run(`echo '${JSON.stringify(config)}' >/etc/serf/serf.json && systemctl restart serf
      serf plugin install process 'programs=[{"name":"p","command":["setsid","-w","sleep","8888"]}]'
      timeout 2 serf run hold || true`);
    const pidsOf = (seconds: number) => system.run(`pgrep -fx 'sleep ${seconds}'`).output;
    const [script, program, before] = [pidsOf(7777), pidsOf(8888), show("MainPID")];
    expect([script, program]).toEqual(Array(2).fill(expect.stringMatching(/^\d+\n$/)));
    run(`kill -9 ${before}`);
    await waitFor(() => show("ActiveState") === "active" && show("MainPID") !== before, { what: "another agent" });
    await waitFor(() => pidsOf(8888) !== "", { what: "a program" });
    expect(pidsOf(8888)).not.toContain(program);
    expect(pidsOf(7777)).toBe(script);
    run("serf run -cancel $(serf run -list | awk '/running/ { print $1 }'); serf plugin remove process");
    expect(pidsOf(7777)).toBe("");
    run("rm /etc/serf/serf.json && systemctl stop serf");
  });

  test("the Debian service runs with the hardening drop-in", async () => {
    run(`install -D /usr/share/doc/serf-ts/examples/hardened.conf /etc/systemd/system/serf-ts.service.d/hardened.conf
      systemctl daemon-reload && systemctl start serf`);
    await answers();
    expect(show("NoNewPrivileges")).toBe("yes");
  });

  test("a package upgrade restarts the Debian service, and a purge stops it", async () => {
    const before = show("MainPID");
    run("dpkg -i /package.deb");
    await answers();
    expect(show("MainPID")).not.toBe(before);
    run("dpkg --purge serf-ts");
    expect(system.run("systemctl is-active serf-ts").output).toBe("inactive\n");
    expect(system.run("pgrep -x serf").output).toBe("");
  });
});
