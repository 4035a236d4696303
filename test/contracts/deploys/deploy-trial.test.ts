/** The parts of `npm test -- faults deploys` that need no process. */

import { describe, expect, test } from "vitest";
import { caseNamed, casesWithAllPairs, nameOf, table, valuesOf } from "../../faults/deploys/cases.ts";
import type { Request } from "../../faults/deploys/clients.ts";
import { lostRequests, Outages } from "../../faults/deploys/verdict.ts";

describe("the cases of the trial of deploys", () => {
  const rows: (readonly string[])[] = Object.values(table);
  const pairs = rows.flatMap((row, index) =>
    row.flatMap((one) =>
      rows
        .slice(index + 1)
        .flat()
        .map((other) => [one, other]),
    ),
  );

  test.each([1, 2])("seed %i draws at most 110 cases, with every pair of values that can occur together", (seed) => {
    const cases = casesWithAllPairs(seed).map(valuesOf);
    const missing = pairs.filter((pair) => !cases.some((values) => pair.every((value) => values.includes(value))));
    expect(missing.map((pair) => pair.join(" "))).toEqual([
      "haproxy-child fails-balancer-check",
      "haproxy-service fails-balancer-check",
      "haproxy-reloading fails-balancer-check",
      "nginx-child fails-balancer-check",
      "nginx-service fails-balancer-check",
      "caddy fails-balancer-check",
      "shared agent-stopped",
      "shared agent-frozen",
      "shared firewall",
      "first old-hangs",
    ]);
    expect(cases.length).toBeLessThanOrEqual(110);
  });

  test("the seed decides the cases, and a name gives its case again", () => {
    const cases = casesWithAllPairs(1);
    expect(casesWithAllPairs(1)).toEqual(cases);
    expect(casesWithAllPairs(2)).not.toEqual(cases);
    expect(caseNamed(nameOf(cases[0]!))).toEqual(cases[0]);
    expect(new Set(rows.flat()).size).toBe(rows.flat().length);
  });
});

describe("the verdict on failed requests", () => {
  const nginx = { front: "a", kind: "nginx-child" } as const;
  const caddy = { front: "b", kind: "caddy" } as const;
  const failed = (beganMs: number, more: Partial<Request> = {}): Request => ({
    front: "a",
    kind: "slow upload",
    beganMs,
    endedMs: beganMs + 5,
    problem: "HTTP 502",
    ...more,
  });

  test("an outage excuses only the requests of its time and its balancer", () => {
    const outages = new Outages();
    outages.begin([nginx], 10);
    outages.end(nginx, 20);
    const lost = [failed(4), failed(21), failed(15, { front: "b" })];
    expect(lostRequests([failed(6), failed(20), ...lost], [nginx, caddy], outages, [])).toEqual(lost);
  });

  test("a warning excuses as many open requests as it names", () => {
    const output = "Warning: the script will cut 1 request or WebSocket of web-1, still open after 8s";
    const attempt = { command: "", beganMs: 10, endedMs: 20, isOk: true, output };
    const long = (beganMs: number) => failed(beganMs, { endedMs: 9_000 });
    const others = [failed(1), failed(11), long(21)];
    const lost = lostRequests([...others, long(12), long(13)], [nginx], new Outages(), [attempt]);
    expect(lost).toEqual([...others, long(13)]);
  });

  test("only Caddy may reset a new connection", () => {
    const resets = ["a", "b"].map((front) => failed(1, { front, problem: "ECONNRESET" }));
    expect(lostRequests(resets, [nginx, caddy], new Outages(), [])).toEqual([resets[0]]);
  });
});
