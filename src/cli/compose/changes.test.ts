import { expect, test } from "vitest";
import { configOf, running, runningOf } from "../../../test/support/fakes/compose.ts";
import { describeLosses, findBehindProxy, findDependents, findInheritances, findJobs } from "./changes.ts";
import type { Container } from "./container.ts";
import { planDeploy } from "./plan.ts";

/** "VERSION" in the parts stands for the version. */
function compare(parts: object, containers: readonly Container[]) {
  const of = (version: string) => configOf(JSON.parse(JSON.stringify(parts).replaceAll("VERSION", version)));
  return {
    config: of("2"),
    containers,
    plan: planDeploy("shop", of("2"), of("20"), runningOf(...containers)),
    upstreams: new Map(),
  };
}
const shop = { image: "shop:VERSION" };
const volume = (source: string, target = "/data") => ({ type: "volume", source, target, read_only: false });

test("each unnamed volume has one heir, and those of running containers come first", () => {
  const named = volume("logs", "/logs");
  const having = (id: string, source: string, isStopped = false) =>
    running("shop", { id, isStopped, mounts: [volume(source), named] });
  const old = [having("1", "stopped", true), having("2", "a"), having("3", "b"), having("4", "a")];
  const found = findInheritances(configOf({ shop: { volumes: [named] } }), old, having("5", "empty"));
  expect(found).toEqual([[volume("a")], [volume("b")], [volume("stopped")]]);
});

test("a port that closes and data that stays behind are named", () => {
  const old = running("shop", { hostPorts: ["80", "81", ""], mounts: [volume("unnamed")] });
  const parts = { shop: { ports: [{ target: 81, published: "81" }], volumes: [volume("named", "/data/")] } };
  expect(describeLosses(compare(parts, [old]))).toEqual([
    expect.stringContaining("port 80 closes"),
    "shop gets named at /data. Its former data stays in unnamed",
  ]);
});

test("a port that closes with a follower is named too", () => {
  const containers = [running("shop"), running("proxy", { hostPorts: ["80"] })];
  expect(describeLosses(compare({ shop, proxy: shop }, containers))).toEqual([
    expect.stringContaining("port 80 closes"),
  ]);
});

test.each([
  [{ image: "front", depends_on: { app: {} } }, ["app"]],
  [{ image: "nginx:1" }, ["app"]],
  [{ image: "nginx:VERSION", depends_on: { app: {} } }, ["app"]],
  [{ image: "shop:VERSION", depends_on: { app: {} } }, []],
  [{ image: "shop:latest" }, []],
])("the labelled part %j is a proxy for %j", (part, behind) => {
  const containers = [running("shop", { image: part.image }), running("app")];
  expect(findBehindProxy(compare({ shop: part, app: { image: "app:VERSION" } }, containers))).toEqual(behind);
});

test("a shop that is built is no proxy for the worker that it needs", () => {
  const build = { context: "." };
  const parts = { shop: { build, depends_on: { worker: {} } }, worker: { build } };
  expect(findBehindProxy(compare(parts, [running("shop"), running("worker")]))).toEqual([]);
});

const ports = [{ target: 80 }];
test.each([
  [{ image: "cron", depends_on: { shop: { restart: true } } }, "restart", "restart"],
  [{ image: "cron", depends_on: { shop: {} } }, "", ""],
  [{ image: "front", ports, depends_on: { shop: {} } }, "reload", ""],
  [{ image: "caddy:2", ports, depends_on: { shop: {} } }, "", ""],
  [{ image: "nginx:1", ports }, "reload", ""],
  [{ image: "nginx:1", ports, extra_hosts: ["host=host-gateway"] }, "reload", ""],
  [{ image: "haproxy:3", ports, extra_hosts: ["host=host-gateway"] }, "", ""],
  [{ image: "postgres", ports }, "", ""],
  [{ image: "front", links: ["shop:upstream"] }, "recreate", "recreate"],
  [{ image: "tunnel", network_mode: "service:shop" }, "recreate", "recreate"],
])("the part %j needs %j if the service gets a new address, and %j if not", (other, ...expected) => {
  const stays = running("other", { image: other.image });
  const before = compare({ shop, other }, [running("shop"), stays]);
  const fates = ["172.18.0.9", "172.18.0.2"].map((address) => {
    const found = findDependents(before, [running("shop", { id: "new", addresses: [address] }), stays], ["other"]);
    return found[0]?.needs ?? "";
  });
  expect(fates).toEqual(expected);
});

test.each([
  ["shop", ["reload"]],
  ["db", []],
])("an nginx that only its configuration gives away, and that asks for %s, needs %j", (host, needs) => {
  const stays = running("other", { image: "front" });
  const before = compare({ shop, other: { image: "front" } }, [running("shop", { aliases: ["shop"] }), stays]);
  const now = [running("shop", { id: "new", addresses: ["172.18.0.9"] }), stays];
  const found = findDependents({ ...before, upstreams: new Map([[stays.id, [host]]]) }, now, ["other"]);
  expect(found.map((one) => one.needs)).toEqual(needs);
});

test.each([
  [{}, [expect.stringContaining("the name myapp ends")]],
  [{ container_name: "myapp" }, []],
  [{ networks: { default: { aliases: ["myapp"] } } }, []],
])("a container's name is lost unless the part has it: %j", (part, losses) => {
  expect(describeLosses(compare({ shop: part }, [running("shop", { name: "myapp" })]))).toEqual(losses);
});

test("the unnamed volume of a renamed part is named, also if its container has no label", () => {
  const old = running("web", { mounts: [volume("a".repeat(64)), volume("named", "/logs")] });
  expect(describeLosses(compare({ shop }, [old]))).toEqual([expect.stringMatching(/a{64}.*service web again/)]);
});

test.each([
  [shop, 0, ["job"]],
  [shop, 1, ["job"]],
  [shop, 143, []],
  [{ ...shop, restart: "always" }, 0, []],
  [{ image: "postgres" }, 0, []],
])("with a part %j that has exited with %i, the jobs are %j", (job, exitCode, jobs) => {
  const ended = running("job", { exitCode, isStopped: true, status: "exited" });
  expect(findJobs(compare({ shop, job }, [running("shop"), ended]))).toEqual(jobs);
});
