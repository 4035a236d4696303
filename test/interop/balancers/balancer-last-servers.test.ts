/** The only agent of a site stops, while its load balancer runs on as a service. */

import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { WebServer } from "../../support/network/web.ts";
import { describeBalancer } from "../../support/peers/newest-balancers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { startMachine } from "./balancer-machine.ts";

const sandbox = useSandbox();

for (const plugin of ["haproxy", "nginx"] as const)
  describeBalancer(plugin, ({ program, version }) => {
    // The unpacked nginx runs under another loader, so the plugin cannot find it among the processes.
    const canBeService = plugin === "haproxy" || version === "installed";

    test.runIf(canBeService)(
      "a stop and a start of the agent keep the site, and a shutdown of the machine leaves no port behind",
      async () => {
        const machine = await startMachine(sandbox, plugin, program, "service");
        const web = await WebServer.start("one");
        sandbox.onClose(() => web.close());
        const bind = `127.0.0.1:${await sandbox.port()}`;
        const visits = new Set<string>();
        const visit = async () => {
          const { status } = await fetch(`http://${bind}`, { method: "HEAD" });
          visits.add(`${status}, in the file: ${machine.file().includes(`:${web.port}`)}`);
        };
        const slowlyChecked = { name: "web", port: web.port, check: { command: "sleep 2", timeout: "20s" } };
        await machine.stopAgent();
        await machine.startAgent(`-service=${JSON.stringify(slowlyChecked)}`);
        await machine.command("wait", "-service=web");
        expect(await machine.install(`bind=${bind}`, "service=web")).toMatch(/^0/);
        await machine.stopAgent();
        await visit();
        await machine.startAgent();
        await machine.until("the plugin", async () => {
          await visit();
          expect(await machine.stateOf()).toBe("running: ");
        });
        await visit();
        expect([...visits]).toEqual(["200, in the file: true"]);

        writeFileSync(`${machine.folder}/systemctl`, "#!/bin/sh\necho stopping; exit 1", { mode: 0o755 });
        await machine.stopAgent();
        expect(machine.file()).not.toContain(`:${web.port}`);
      },
    );
  });
