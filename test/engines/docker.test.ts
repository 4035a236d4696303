/** The Dockerfile and the examples on Docker. test/interop/packaging/container-image.test.ts runs the image there too. */

import { expect, onTestFinished, test } from "vitest";
import { jsonFile, sh, until } from "./programs.ts";

const everything = "docker ps --all --quiet; docker images --format '{{.Repository}}:{{.Tag}}' | sort";

// The stage for Bun downloads it, so it would fail here.
test.each([
  ["with", 1],
  ["without", 0],
])("the default image builds %s BuildKit and without Bun, and is healthy with rpc_auth", async (_, buildKit) => {
  const built = await sh(`DOCKER_BUILDKIT=${buildKit} docker build --quiet .`);
  const volume = `${jsonFile("rpc", { rpc_auth: "secret" })}:/etc/serf/rpc.json`;
  const container = await sh(`docker run --detach --health-interval=1s --volume ${volume} ${built}`);
  onTestFinished(async () => void (await sh(`docker rm --force ${container}`)));
  await until(`docker inspect --format '{{.State.Health.Status}}' ${container}`, /^healthy$/);
});

test("examples/elastic-web/run gets an HTTP response, and removes its containers and images", async () => {
  const before = await sh(everything);
  expect(await sh("examples/elastic-web/run </dev/null")).toMatch(/^172\.18\..*Hello frontserver1/ms);
  expect(await sh(everything)).toBe(before);
});

test.each(["elastic-web/check --all", "web-load-balancer/check"])("examples/%s passes on Docker", async (check) => {
  expect(await sh(`examples/${check}`)).toMatch(/Docker \d/);
});

test("examples/service-registry finds its services with Compose", async () => {
  const compose = "docker-compose --file examples/service-registry/compose.yaml";
  onTestFinished(async () => void (await sh(`${compose} down`)));
  await sh(`${compose} up --detach`);
  const inClient = `</dev/null ${compose} exec -T client1`;
  await until(`${inClient} getent hosts api.role.serf`, /^[\d.]+ +api\.role\.serf$/);
  await until(`${inClient} cat /etc/serf/app.ini`, /^servers = [\d.]+,[\d.]+$/m);
  await sh(`${compose} stop memcache2`);
  await until(`${inClient} cat /etc/serf/app.ini`, /^servers = [\d.]+$/m);
});
