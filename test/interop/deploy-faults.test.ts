/** The short form of `npm test -- faults deploys`. */

import { describe, test } from "vitest";
import { whyNoDeploys } from "../faults/available.ts";
import { caseNamed } from "../faults/deploys/cases.ts";
import { runCase } from "../faults/deploys/trial.ts";
import { root } from "../releases/builds.ts";

/** Each value occurs at least once. The longest cases come first. */
const names = [
  "two,haproxy-child,shared,repeated-start-first,dies-later",
  "one,caddy,shared,start-first,reload-fails",
  "maintenance,nginx-child,shared,repeated-in-place,exits",
  "two,haproxy-service,apart,in-place,agent-frozen",
  "walled-regions,haproxy-child,shared,in-place,old-hangs",
  "tagged-regions,haproxy-service,shared,in-place,fails-agent-check",
  "one,haproxy-checking,shared,start-first,fails-balancer-check",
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
});
