/** How an example ends if it cannot run. `npm run examples` checks that the examples work. */

import { existsSync, readdirSync, symlinkSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const examples = fileURLToPath(new URL("../../../examples", import.meta.url));

describe.runIf(process.platform === "linux")("an example that cannot run", () => {
  const sandbox = useSandbox();

  /** Returns a folder with the programs of PATH, except this one and the container engines. */
  async function pathWithout(missing: string): Promise<string> {
    const folder = await sandbox.folder();
    const passed = new Set([missing, "podman", "docker"]);
    for (const source of (process.env["PATH"] ?? "").split(delimiter).filter(existsSync))
      for (const name of readdirSync(source).filter((name) => !passed.has(name))) {
        passed.add(name);
        symlinkSync(join(source, name), join(folder, name));
      }
    return folder;
  }

  async function run(script: string, args: readonly string[], env: Record<string, string>): Promise<RunningProcess> {
    const running = new RunningProcess(join(examples, script), args, { title: script, env });
    sandbox.onClose(() => running.kill());
    await waitFor(() => running.exit !== undefined, { what: `${script} to end`, witnesses: [running] });
    return running;
  }

  test.each([
    ["elastic-web/check", "socat", "socat"],
    ["elastic-web/run", "pgrep", "procps"],
    ["deploy-pipeline/run", "openssl", "openssl"],
    ["service-registry/run", "dig", "bind9-dnsutils"],
    ["web-load-balancer/check", "hostname", "hostname"],
  ])("%s names the missing program %s and its package, and is skipped", async (script, program, itsPackage) => {
    const { exit, stderr } = await run(script, [], { PATH: await pathWithout(program), SERF_TS_REQUIRE_PEERS: "" });
    expect(stderr).toMatch(new RegExp(`^This example needs .*${program}.* apt-get install .*${itsPackage}`, "m"));
    expect(exit).toBe(77);
  });

  test("a missing program is a failure with SERF_TS_REQUIRE_PEERS=1", async () => {
    const env = { PATH: await pathWithout("socat"), SERF_TS_REQUIRE_PEERS: "1" };
    const { exit, stderr } = await run("elastic-web/check", [], env);
    expect(stderr).toMatch(/^This example needs .*socat/m);
    expect(exit).toBe(1);
  });

  test("any other error ends the example with its message and without a stack trace", async () => {
    const { exit, stderr } = await run("chat/run", ["ann"], { BIND: "127.0.0.1:99999" });
    expect(stderr).toMatch(/^The example failed.*: .*99999/m);
    expect(stderr).not.toMatch(/^\s+at /m);
    expect(exit).toBe(1);
  });
});
