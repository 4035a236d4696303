import { expect, test } from "vitest";
import { shopIn } from "../../../test/support/fakes/service-states.ts";
import type { Consumer } from "../consumers/routes.ts";
import { PoolSurvey } from "./pool-survey.ts";
import type { RememberedStatus } from "./remembered-status.ts";
import { serviceStatuses } from "./service-status.ts";

const pools = [{ name: "shop", service: "shop", members: 1, unlisted: 0 }];
const routes = [{ pool: "shop", service: "shop", endpoint: "10.0.0.1:80", state: "routed" } as const];
/** The texts are those that released agents send. */
const balancers: Record<string, Partial<Consumer>> = {
  serves: { pools, routes },
  empty: { pools },
  dead: { pools, isStopped: true },
  frozen: { state: "silent", problem: "the plugin is busy or blocked" },
  disabled: { state: "silent", problem: "the plugin is disabled, and its balancer runs." },
  pluginStarts: { state: "silent", problem: "haproxy is not running: starting" },
  outlivesPlugin: { state: "silent", problem: "the plugin has failed: no file" },
  endsWithPlugin: { state: "blind", problem: "the plugin has failed: no file" },
  noSocket: { state: "blind", problem: "the plugin cannot use /run/admin.sock" },
};

function survey(words: string, instances: string, tag = ":80/shop", last = new PoolSurvey()): PoolSurvey {
  const answers = words
    .split("+")
    .filter(Boolean)
    .map((word, at) => {
      const reader: Consumer = {
        name: "haproxy",
        isBalancer: true,
        state: "known",
        problem: "",
        routes: [],
        ...balancers[word],
      };
      return { member: `lb-${at}`, isBehind: false, readers: [reader] };
    });
  const own = answers.map(({ member }) => ({
    name: member,
    address: "",
    status: "alive",
    tags: { "serf.balancer": tag },
  }));
  return last.record(answers, [...own, ...shopIn(instances)]);
}

function statusOf(instances: string, { health }: PoolSurvey, before?: RememberedStatus): string {
  const previous = new Map(before && [["shop", before]]);
  const [found] = serviceStatuses(shopIn(instances), { pools: health, previous, nowMs: 0 });
  return found ? `${found.status} ${found.code}` : "retired";
}

test.each([
  ["up+up", "", "up none"],
  ["up+drained", "serves", "up none"],
  ["up+down", "serves", "degraded instances-fail"],
  ["down+maintenance", "empty", "down instances-fail"],
  ["weightless", "", "down weight-zero"],
  ["fails", "serves", "down url-fails"],
  ["fails+works", "serves", "up none"],
  ["fails", "empty", "down pool-fails"],
  ["up", "dead", "down pool-fails"],
  ["unknown", "frozen", "down pool-fails"],
  ["up", "endsWithPlugin", "down pool-fails"],
  ["works", "empty", "degraded pool-fails"],
  ["up", "serves+empty", "degraded pool-fails"],
  ["up", "serves+frozen", "degraded pool-fails"],
  ["up", "serves+dead", "up none"],
  ["up", "noSocket", "up none"],
  ["works", "disabled", "up none"],
  ["fails", "disabled", "down url-fails"],
  ["up", "disabled", "unknown unreported"],
  ["up", "pluginStarts", "unknown unreported"],
  ["up", "outlivesPlugin", "unknown unreported"],
  ["unknown", "serves", "unknown unreported"],
  ["outdated", "", "unknown unreported"],
  ["starting", "empty", "unknown starting"],
  ["silent", "", "degraded instances-fail"],
  ["failed", "serves", "degraded instances-fail"],
  ["failed", "empty", "down instances-fail"],
  ["maintenance+drained", "dead", "maintenance drained"],
  ["failedInMaintenance", "", "maintenance maintenance"],
  ["awaited", "", "maintenance drained"],
  ["overdue", "", "down instances-fail"],
  ["left", "", "down left"],
  ["leftInMaintenance", "", "retired"],
])("the instances %j behind the balancers %j give %j", (instances, words, expected) => {
  expect(statusOf(instances, survey(words, instances))).toBe(expected);
});

test.each<[RememberedStatus, string, string]>([
  ["up", "-", "down vanished"],
  ["drained", "-", "down vanished"],
  ["maintenance", "-", "retired"],
  ["maintenance", "left+leftInMaintenance", "retired"],
  ["up", "leftInMaintenance", "down left"],
  ["left", "-", "retired"],
  ["expected", "-", "unknown unreported"],
  ["left", "starting", "down starting"],
  ["lost", "maintenance", "down leaving"],
  ["up", "starting", "down starting"],
  ["drained", "starting", "maintenance starting"],
  ["up", "restarting", "degraded instances-fail"],
  ["down", "restarting", "unknown unreported"],
])("after %j, the instances %j give %j", (previous, instances, expected) => {
  expect(statusOf(instances, survey("", instances), previous)).toBe(expected);
});

test("a survey that is missing, or older than a change of the instances, decides nothing", () => {
  expect(statusOf("up", new PoolSurvey())).toBe("unknown unreported");
  expect(statusOf("up", survey("empty", "drained"))).toBe("unknown unreported");
  expect(statusOf("failed", survey("serves", "up"))).toBe("unknown unreported");
});

test("if the tag of a frozen balancer names no service, its last answer does", () => {
  expect(statusOf("up", survey("frozen", "up", ":80"))).toBe("unknown unreported");
  const last = survey("serves", "up", ":80");
  for (const _ of [1, 2]) expect(statusOf("up", survey("frozen", "up", ":80", last))).toBe("down pool-fails");
});

test.each([
  ["silent+up", "not all agents answer, but their instances may still serve (agent is silent on web-1)"],
  ["silent+down", "1 of 2 instances fails (agent is silent on web-1; check fails on web-2)"],
])("with the instances %s, one that still serves does not count as failing", (instances, cause) => {
  expect(serviceStatuses(shopIn(instances), { pools: [], nowMs: 0 })).toMatchObject([{ status: "degraded", cause }]);
});
