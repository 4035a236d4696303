import { expect, test } from "vitest";
import { compare, configOf, running, runningOf } from "../../test/support/fakes/compose.ts";
import { findJobs, planDeploy, whyCannotRunTwice } from "./plan.ts";

const file = (version: string) =>
  configOf({
    web: {
      image: `shop:${version}`,
      deploy: { replicas: 3 },
      labels: { "serf.service": "Shop:80/health", "serf.service.metrics": "metrics:81" },
      depends_on: { migrate: { condition: "service_completed_successfully" } },
    },
    migrate: { image: `shop:${version}`, depends_on: { db: { condition: "service_healthy" } } },
    db: { image: "postgres:16" },
    cache: { image: "redis" },
    worker: { image: `worker:${version}` },
    admin: { image: `admin:${version}` },
  });
test("a plan leaves a running database and another service alone, also if the version is in their image's name", () => {
  const containers = [
    running("web"),
    running("db"),
    running("worker"),
    running("admin", { labels: { "serf.service": "admin:80" } }),
  ];
  expect(planDeploy("shop", file("16"), file("160"), runningOf(...containers))).toEqual({
    own: new Map([["web", 3]]),
    services: ["shop", "metrics"],
    migrations: ["migrate"],
    followers: ["cache", "worker"],
    untouched: ["db", "admin"],
    ofOtherServices: ["admin"],
    old: [containers[0]],
    ignoresVersion: false,
    versioned: ["web", "migrate", "worker"],
    dependencies: ["migrate", "db"],
    missingDependencies: [],
    leftBehind: [],
  });
});

test("without a label, the part with the service's name is deployed, and without that, none", () => {
  const config = configOf({ shop: { image: "shop:latest" }, worker: { image: "shop:latest" } });
  expect(planDeploy("shop", config, config, runningOf(running("worker")))).toMatchObject({ followers: ["worker"] });
  expect(() => planDeploy("blog", config, config, runningOf())).toThrow("no service with the label serf.service: blog");
});

test("a worker's migration runs first, unless it needs the new service", () => {
  const done = { condition: "service_completed_successfully" };
  const config = configOf({
    shop: { image: "shop" },
    worker: { image: "shop", depends_on: { queues: done, warm: done } },
    queues: { image: "tools" },
    warm: { image: "tools", depends_on: { shop: {} } },
  });
  expect(planDeploy("shop", config, config, runningOf()).migrations).toEqual(["queues"]);
});

test("a worker that is built from the service's folder follows, and a database does not", () => {
  const built = (dockerfile: string) => ({ build: { context: "/srv/shop", dockerfile } });
  const config = configOf({
    shop: { ...built("web"), depends_on: { db: {} } },
    worker: built("worker"),
    db: built("db"),
  });
  expect(planDeploy("shop", config, config, runningOf(running("worker"), running("db"))).versioned).toEqual([
    "shop",
    "worker",
  ]);
});

test.each([
  [{ ports: [{ target: 80 }, { target: 81, published: "8000-8009" }, { target: 82, published: "0" }] }, undefined],
  [{ ports: [{ target: 80, published: "8080" }] }, "has the fixed host port 8080"],
  [{ container_name: "shop" }, "has a container_name"],
  [{ network_mode: "host" }, "has the network_mode host, where two containers would need the same port"],
  [{ networks: { default: null, back: { ipv4_address: "10.1.0.2" } } }, "has a fixed IP address"],
])("a part with %j can run twice unless it %s", (part, why) => {
  expect(whyCannotRunTwice(configOf({ part }).services["part"]!, "20000-20099")?.split(". ")[0]).toBe(why);
});

const versioned = { image: "shop:VERSION" };
test.each([
  [versioned, 0, ["job"]],
  [versioned, 1, ["job"]],
  [versioned, 143, []],
  [{ ...versioned, restart: "always" }, 0, []],
  [{ image: "postgres" }, 0, []],
])("with a part %j that has exited with %i, the jobs are %j", (job, exitCode, jobs) => {
  const ended = running("job", { exitCode, isStopped: true, status: "exited" });
  expect(findJobs(compare({ shop: versioned, job }, [running("shop"), ended]))).toEqual(jobs);
});
