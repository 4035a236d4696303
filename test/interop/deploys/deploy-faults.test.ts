/** The short form of `npm test -- faults deploys`. */

import { readFileSync } from "node:fs";
import { describe, test } from "vitest";
import { whyNoDeploys } from "../../faults/available.ts";
import { caseNamed } from "../../faults/deploys/cases.ts";
import { Site } from "../../faults/deploys/site.ts";
import { runCase } from "../../faults/deploys/trial.ts";
import { root } from "../../releases/builds.ts";
import { inSandbox } from "../../support/sandbox.ts";

/** Each value occurs at least once. The longest cases come first. */
const names = [
  "two,haproxy-child,shared,repeated-start-first,dies-later",
  "one,caddy,shared,start-first,reload-fails",
  "one,caddy,apart,start-first,fails-visitors,url",
  "maintenance,nginx-child,shared,repeated-in-place,exits,program",
  "two,haproxy-service,apart,in-place,agent-frozen",
  "walled-regions,haproxy-child,shared,in-place,old-hangs",
  "tagged-regions,haproxy-service,shared,in-place,fails-agent-check",
  "one,haproxy-checking,shared,start-first,fails-balancer-check,workers",
  "one,haproxy-service,apart,start-first,agent-stopped",
  "one,two-balancers,apart,first,firewall",
  "one,nginx-service,shared,start-first,none",
  "one,haproxy-reloading,shared,start-first,dead-machine",
  "weight-0,nginx-child,shared,start-first,caller-ends",
];

describe.skipIf((await whyNoDeploys()) !== undefined)("a deploy behind real balancers", () => {
  for (const name of names)
    test.concurrent(`keeps the site working with ${name}`, { timeout: 600_000 }, async ({ expect }) => {
      const { evidence, problems } = await runCase(caseNamed(name)!, root);
      expect(problems, evidence).toEqual([]);
    });

  test.concurrent(
    "stops at a Caddy without its admin API, and goes on once it is off",
    { timeout: 600_000 },
    ({ expect }) =>
      inSandbox(async (sandbox) => {
        const site = new Site(caseNamed("one,caddy,shared,start-first,none")!);
        await site.start(sandbox, root);
        const { caller } = site;
        const caddy = site.balancers[0]!.program!;
        const template = readFileSync(caller.server.outside("Caddyfile.hbs"), "utf8");
        caller.server.write("Caddyfile.hbs", template.replace(/admin \S+/, "admin off"));
        caller.reload();
        await expect.poll(() => caddy.output, { timeout: 60_000 }).toContain("admin endpoint disabled");
        const deploy = () => caller.serf("deploy", "-drain=1s", "-health-timeout=30s", "shop", "new");
        await expect(deploy()).rejects.toThrow(/template on web-1 lacks/);
        await caddy.kill();
        expect(await deploy()).toMatch(/1 ok: web-1 .*Its program is switched off/);
        const repeat = caller.startCommand("deploy", "shop", "new");
        expect(await repeat.exited).toBe(0);
        expect(repeat.output).toContain("Warning: no instance takes requests in the file");
      }),
  );
});
