import { expect, test } from "vitest";
import type { Member } from "./member.ts";
import { groupServices } from "./services.ts";
import { judgeStanding } from "./standing.ts";

const url = { url: "https://shop.example/", urlResult: { state: "fails", answer: "HTTP 502" } };
const drained = { maintenance: "serf deploy" };
const emptyPool = { empty: [{ label: "shop", reason: "it is off", services: ["shop"] }], unknown: [] };

test.each([
  ["up", [{}, {}], undefined],
  ["degraded", [{}, { verdict: "down" }], undefined],
  ["degraded", [{}], { empty: [], unknown: [], impaired: [{ reason: "it lacks one", service: "shop" }] }],
  ["down at the site", [url], undefined],
  ["down at the balancers", [url], emptyPool],
  ["down at the instances", [{ ...url, verdict: "down" }], emptyPool],
  ["maintenance at the instances", [drained, drained], undefined],
  ["unknown", [{ outdated: "" }], undefined],
])("a service is %s in case %#", (expected, changes, pools) => {
  const members = changes.map(({ outdated, ...change }: { outdated?: string }, at) => {
    const instances = [{ service: "shop", id: "shop", port: 80, verdict: "up", ...change }];
    return { name: `web-${at}`, address: "10.0.0.1", status: "alive", tags: {}, instances, outdated };
  });
  const { place, state } = judgeStanding(groupServices(members as unknown as Member[])[0]!, pools, 0);
  expect(place ? `${state} at the ${place}` : state).toBe(expected);
});
