import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { shop, useProjects } from "../../test/support/fakes/compose-project.ts";

const { startProject } = useProjects();

test.each([true, false])("all calls of Docker use the site's login if it has one: %s", async (hasLogin) => {
  const { deploy, engine, folder } = startProject({ shop });
  mkdirSync(join(folder, ".docker"));
  if (hasLogin) writeFileSync(join(folder, ".docker/config.json"), "{}");
  expect(await deploy("2", { variables: { DOCKER_CONFIG: "/shared" } })).toBe("ok");
  const used = new Set(engine.calls.map(({ environment }) => environment["DOCKER_CONFIG"]));
  expect([...used]).toEqual([hasLogin ? join(folder, ".docker") : "/shared"]);
});

test.each([
  ["compose.yaml:compose.serf.yaml:compose.override.yaml", undefined, "services: {}\n"],
  ["compose.yaml:./compose.override.yaml", undefined, "services: {}\n"],
  ["compose.yaml:compose.override.yaml", "# mine\n", "# mine\n"],
  ["compose.yaml:other/compose.override.yaml", undefined, undefined],
])("with COMPOSE_FILE=%s, a deploy turns the override file %j into %j", async (files, before, after) => {
  const { deploy, folder } = startProject({ shop });
  const path = join(folder, "compose.override.yaml");
  writeFileSync(join(folder, ".env"), `COMPOSE_FILE=${files}\nVERSION=1\n`);
  if (before !== undefined) writeFileSync(path, before);
  expect(await deploy("2")).toBe("ok");
  expect(existsSync(path) ? readFileSync(path, "utf8") : undefined).toBe(after);
});
