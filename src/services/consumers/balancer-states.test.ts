import { expect, test } from "vitest";
import type { ServiceProvider } from "../instances.ts";
import { servicesOf } from "../instances.ts";
import { classifyBalancers, type SurveyAnswer } from "./balancer-states.ts";
import type { Consumer } from "./routes.ts";

type Balancer = readonly [services: string, answer: object];

const member = (name: string, tags: object) =>
  ({ name, address: "10.0.0.1", status: "alive", tags }) as ServiceProvider;
const web = member("web", { "svc.shop": "8000", "svc.blog": "8001" });

function answering(services: string, more: Partial<Consumer> = {}): Balancer {
  const pools = services.split("/").map((service) => ({ name: service || "all", service, members: 1, unlisted: 1 }));
  const known = more.state === undefined && { state: "known", pools };
  return [services, { readers: [{ name: "front", isBalancer: true, problem: "", routes: [], ...known, ...more }] }];
}
const stopped = (services: string) => answering(services, { isStopped: true });
const silent = (problem: string) => answering("shop", { state: "silent", problem });
const blind = (problem: string) => answering("shop", { state: "blind", problem });
const absent = (services: string, balancer: string): Balancer => [services, { absence: "failed", balancer }];
const noSocket = blind("the plugin cannot use /run/haproxy.sock");

/** Puts the balancers on the members a, b and c. Lists the stopped pools, and the standby and unknown balancers. */
function classify(...balancers: Balancer[]): string {
  const tagOf = (services: string) => (services === "" ? ":80" : `:80/${services}`);
  const members = balancers.map(([services], at) => member("abc"[at]!, { "serf.balancer": tagOf(services) }));
  const answers = balancers.map(([, answer], at) => ({ member: "abc"[at], ...answer }) as SurveyAnswer);
  const { pools, standby, unknown, unresponsive } = classifyBalancers(answers, [web, ...members], servicesOf(web));
  return [
    ...pools.flatMap((pool) => (pool.isStopped ? `${pool.member} stopped ${pool.name}` : [])),
    ...standby.map((one) => `${one.member} standby`),
    ...unknown.map((one) => `${one.member} ${unresponsive.includes(one) ? "unresponsive" : one.kind}`),
  ].join(", ");
}

test.each<[string, Balancer, Balancer, string]>([
  ["only another service has a balancer", absent("shop", "off"), answering("blog"), "a off"],
  ["one of its services has no other", absent("shop/blog", "off"), answering("blog"), "a off"],
  ["the other one is off too", absent("shop", "off"), absent("shop", "off"), "a off, b off"],
  ["the other one is stopped", absent("shop", "off"), stopped("shop"), "b stopped shop, a off"],
  ["its service has another", absent("shop", "off"), answering("shop/blog"), ""],
  ["a pool by tag may have its service", absent("shop", "off"), answering(""), ""],
  ["its other service is retired too", absent("shop/wiki", "off"), answering("shop"), ""],
  ["its services are unknown", absent("", "off"), answering("blog"), ""],
  ["the agent of the other one is away", absent("shop", "off"), absent("shop", "runs"), "b stale"],
])("a balancer has ended with its agent, and %s", (_, one, other, wanted) => {
  expect(classify(one, other)).toBe(wanted);
});

test.each<[string, Balancer, Balancer, string]>([
  ["another has its service", stopped("shop"), answering("shop"), "a standby"],
  ["another has its pool by tag", stopped(""), answering(""), "a standby"],
  ["the agent of the other one restarts", stopped("shop"), absent("shop", "runs"), "a standby, b stale"],
  ["the other one has its floating address", noSocket, answering("shop"), "a standby, a blind"],
  ["no other one answers for its floating address", noSocket, stopped("shop"), "b stopped shop, a blind"],
  ["another has only one of its services", stopped("shop/blog"), answering("shop"), "a stopped blog"],
  ["its pool by tag has no other", stopped(""), answering("shop"), "a stopped all"],
  ["the other one is stopped too", stopped("shop"), stopped("shop"), "a stopped shop, b stopped shop"],
  ["it should have replaced a failed one", stopped("shop"), absent("shop", "unrelated"), "a stopped shop, b unasked"],
])("a balancer is switched off, and %s", (_, one, other, wanted) => {
  expect(classify(one, other)).toBe(wanted);
});

test.each<[string, Balancer, string]>([
  ["is frozen", silent("the plugin is busy or blocked"), "a unresponsive"],
  ["has ended with its failed plugin", blind("the plugin has failed: HAProxy does not start"), "a unresponsive"],
  ["has a plugin that starts", silent("front is not running: starting"), "a stale"],
  ["has a plugin that stops", silent("the plugin is stopping"), "a stale"],
  ["has no socket", blind("the plugin cannot ask HAProxy"), "a blind"],
  ["runs without its agent", absent("shop", "runs"), "a stale"],
])("beside a balancer that works, one %s", (_, one, wanted) => {
  expect(classify(one, answering("shop"))).toBe(wanted);
});
