/** All users of the view of pools, against one table of answers. */

import { expect, onTestFinished, test, vi } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import type { Terminal } from "../../../src/cli/command.ts";
import { warnOfUnservedServices } from "../../../src/cli/last-instances.ts";
import { connectSerf } from "../../../src/client/index.ts";
import type { AbsentMember, Consumer, PoolRoute, RouteAnswer } from "../../../src/services/consumers/routes.ts";
import { watchSignals } from "../../support/agents/outage-signals.ts";
import { Sandbox } from "../../support/sandbox.ts";

interface Case {
  readonly answer: RouteAnswer | AbsentMember;
  readonly tags?: Record<string, string>;
  readonly metrics: string;
  readonly detailed: string;
  readonly headline?: string;
  readonly doctor?: string;
  readonly maint?: RegExp;
}

const route: PoolRoute = { pool: "shop", service: "shop", endpoint: "127.0.0.1:8000", state: "routed" };
const refused = { ...route, isReachable: false };
const shop = { name: "shop", service: "shop", members: 1, unlisted: 0 };
const reader = (one: Partial<Consumer>): RouteAnswer => ({
  isBehind: false,
  readers: [{ name: "front", state: "known", problem: "", routes: [], ...one }],
});
const balancer = (routes: PoolRoute[], more?: Partial<Consumer>) =>
  reader({ isBalancer: true, pools: [shop], routes, ...more });
const announced = { "serf.balancer": ":80/shop" };
const [noRoute, unconfirmed] = ["no balancer routes to it", "lb cannot confirm that"];

const well = { metrics: "instances 1, pool 1", detailed: "pool shop: routed" };
const down = {
  metrics: "instances 1, pool 0",
  headline: "failed: The pool shop is down",
  doctor: "problem pool-empty",
  maint: /shop has no instance left that gets requests in the pool shop of front on lb/,
};
const unreachable = { ...down, detailed: "NOT reachable", doctor: "problem pool-empty, problem instance-unreachable" };
const unknown = {
  metrics: "instances 1, unknown 1",
  detailed: unconfirmed,
  headline: "suspected: The state of 1 load balancer is unknown",
  doctor: "unexamined pools-unexamined",
  maint: /^Warning: cannot tell whether .*lb /,
};
const unserved = {
  metrics: "instances 0, pool 0",
  headline: "failed: The service shop is down",
  maint: /shop has no instance left that gets requests\./,
};

const cases: Record<string, Case> = {
  "a pool that works": { ...well, answer: balancer([route]) },
  "a server before its first check": { ...well, answer: balancer([{ ...route, isChecking: true }]) },
  "a removed pool in an old worker": {
    ...well,
    answer: balancer([route, { ...route, pool: "old", service: "", state: "doubtful" }]),
  },
  "old workers that cannot be asked": { ...well, answer: balancer([route], { state: "partial" }) },
  "an unreachable server": { ...unreachable, answer: balancer([refused]) },
  "a missing server": { ...down, answer: balancer([{ ...route, state: "missing" }]), detailed: "lacks it" },
  "a stopped balancer": {
    ...down,
    answer: balancer([], { isStopped: true, pools: [{ ...shop, unlisted: 1 }] }),
    detailed: noRoute,
  },
  "a pool by tag without members": {
    ...down,
    answer: balancer([], { pools: [{ ...shop, service: "", members: 0 }] }),
    detailed: noRoute,
    maint: /^$/,
  },
  "the weight 0": {
    ...unserved,
    answer: balancer([route]),
    tags: { weight: "0" },
    detailed: "routed",
    doctor: "note out-of-service, note weight-zero",
  },
  maintenance: {
    ...unserved,
    answer: balancer([]),
    tags: { "serf.maint": "disk" },
    headline: "suspected: The service shop is in maintenance",
    detailed: noRoute,
    doctor: "note out-of-service",
  },
  "a blocked plugin": {
    ...unknown,
    headline: "failed: The pool of lb is down",
    doctor: "problem balancer-unresponsive",
    answer: reader({ state: "silent", isBalancer: true }),
  },
  "a balancer without a socket": { ...unknown, answer: reader({ state: "blind", isBalancer: true }) },
  "a balancer without its agent": {
    ...unknown,
    answer: { absence: "left", problem: "", balancer: "runs" },
    tags: announced,
  },
  "the end of the last balancer": {
    ...unknown,
    headline: "failed: The pool of lb is down",
    doctor: "problem balancer-down",
    answer: { absence: "left", problem: "", balancer: "off" },
    tags: announced,
    detailed: noRoute,
  },
  "no balancer": { answer: { isBehind: false, readers: [] }, metrics: "instances 1", detailed: noRoute },
  "an older member": { answer: { absence: "older", problem: "" }, metrics: "instances 1", detailed: unconfirmed },
  DNS: { answer: reader({ state: "blind", isBalancer: false }), metrics: "instances 1", detailed: unconfirmed },
  "a template with an unreachable server": {
    answer: reader({ state: "blind", isBalancer: false, files: [refused] }),
    tags: announced,
    metrics: "instances 1",
    detailed: "file shop: lists it, NOT reachable",
  },
};

test.each(Object.entries(cases))("commands, dashboard and metrics agree about %s", async (_, wanted) => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.close());
  const services = [{ name: "shop", port: 8000 }];
  const agent = await createAgent({ nodeName: "lb", bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", services });
  sandbox.onClose(() => agent.shutdown());
  const client = await connectSerf({ address: agent.rpcAddress });
  sandbox.onClose(async () => client.close());
  const asked = vi.spyOn(agent, "askForRoutes").mockResolvedValue([{ member: "lb", ...wanted.answer }]);
  const { doctor, headline, history, metrics, serf } = await watchSignals(sandbox, agent.rpcAddress);
  if (wanted.tags === announced) agent.announceBalancer("front", { frontend: ":80", services: ["shop"] });
  else await client.updateTags(wanted.tags ?? {});
  await expect.poll(() => asked.mock.calls.length, { timeout: 20_000 }).toBeGreaterThan(2);
  await expect.poll(metrics, { timeout: 20_000 }).toBe(wanted.metrics);
  expect(await headline()).toBe(wanted.headline ?? "alive");
  expect(await doctor()).toBe(wanted.doctor ?? "");
  const { stdout, stderr } = await serf("services", "-detailed");
  expect(stdout).toContain(wanted.detailed);
  expect(stderr.includes("is in no pool")).toBe(wanted.detailed === unconfirmed);
  const printError = vi.fn();
  await warnOfUnservedServices(client, "", { screen: {}, printError } as unknown as Terminal);
  expect(printError.mock.calls.join("\n")).toMatch(wanted.maint ?? /^$/);
  expect(JSON.stringify(history(0))).not.toContain("serf.balancer");
});

test("the end of a service's last balancer still shows after a restart of the dashboard's agent", async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.close());
  const start = async (options: object) => {
    const agent = await createAgent({ bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", ...options });
    sandbox.onClose(() => agent.shutdown());
    return agent;
  };
  const web = { nodeName: "web", dataDir: await sandbox.folder(), services: [{ name: "shop", port: 8000 }] };
  const former = await start(web);
  const lb = await start({ nodeName: "lb" });
  lb.announceBalancer("front", { frontend: `:${await sandbox.port()}`, services: ["shop"] });
  await former.join([`127.0.0.1:${lb.bound.port}`]);
  await lb.leaveCluster();
  await former.shutdown();
  const restarted = await start(web);
  const ask = restarted.askForRoutes.bind(restarted);
  const ofBlog = balancer([], { pools: [{ name: "blog", service: "blog", members: 1, unlisted: 1 }] });
  vi.spyOn(restarted, "askForRoutes").mockImplementation(async (...question) =>
    (await ask(...question)).map((one) => (one.member === "web" ? { member: "web", ...ofBlog } : one)),
  );
  const { doctor, headline } = await watchSignals(sandbox, restarted.rpcAddress);
  expect(await doctor()).toBe("problem balancer-down");
  await expect.poll(headline, { timeout: 20_000 }).toBe("failed: The pool of lb is down");
});
