/** A load balancer keeps serving without its certificate's file, but does not start again. */

import { execFileSync } from "node:child_process";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { commandHere } from "../../support/agents/command-here.ts";
import { runDoctor } from "../../support/agents/doctor.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

for (const plugin of ["haproxy", "nginx"] as const) {
  const program = requirePeer(plugin);
  test.skipIf(program === undefined)(`the doctor names a key that ${plugin} has lost`, async () => {
    const folder = await sandbox.folder();
    const [certificate, key] = [join(folder, "site.pem"), join(folder, "site.key")];
    const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site".split(" ");
    execFileSync("openssl", [...request, "-keyout", key, "-out", certificate], { stdio: "ignore" });
    const agent = await sandbox.startAgent({ kind: "ours", name: "lb", args: [`-data-dir=${await sandbox.folder()}`] });
    // A killed agent leaves its balancer running, and the plugin of a later test could take that one for its own.
    sandbox.onClose(() => agent.leave());
    const pool = { service: "shop", bind: `127.0.0.1:${await sandbox.port()}`, certificate, certificate_key: key };
    // One plugin gets a list of pools, and the other the options of a single pool.
    const options =
      plugin === "haproxy"
        ? [`pools=${JSON.stringify([{ name: plugin, ...pool }])}`]
        : Object.entries(pool).map((entry) => entry.join("="));
    const install = ["plugin", `-rpc-addr=${agent.rpcAddress}`, "install", plugin, `program=${program}`, ...options];
    expect(await commandHere(install)).toMatchObject({ code: 0 });
    const findings = async () =>
      (await runDoctor(agent.rpcAddress)).findings.filter(({ id }) => id === "certificate-missing");
    expect(await findings()).toEqual([]);
    renameSync(key, `${key}.deleted`);
    const evidence = [expect.stringContaining(`the pool ${plugin} of ${plugin} lacks ${key}`)];
    expect(await findings()).toMatchObject([{ severity: "problem", evidence }]);
  });
}
