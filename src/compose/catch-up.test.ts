/** A machine that has missed a deploy, against a fake engine. Nobody has prepared its files. */

import { expect, test } from "vitest";
import { shop, useProjects } from "../../test/support/fakes/compose-project.ts";

const { root, startProject } = useProjects();
const catchUp = { status: { isCatchUp: true } };
const withRollback = { status: { isCatchUp: true, isRollback: true } };
const fetches = ({ steps }) => steps.filter((step) => /^(pull|build)/.test(step)).length;

test.each([
  ["a build", { labels: shop.labels, build: { context: "https://git.example/shop.git" } }, "would be built from files"],
  [
    "mounted code",
    { ...shop, image: "node", volumes: [{ type: "bind", source: root, target: "/app" }] },
    "may run the code in",
  ],
])("a catch-up refuses %s, and changes no container", async (_, service, words) => {
  const { deploy, engine, saved } = startProject({ shop: service });
  const before = [...engine.containers];
  expect(await deploy("2", catchUp)).toMatch(new RegExp(`${words}.*"serf deploy shop 2"$`));
  expect([engine.containers.filter(({ Name }) => Name.startsWith("shop")), saved()]).toEqual([before, "VERSION=1"]);
});

test("a catch-up with a rollback starts the recorded images, and pulls a version that never ran here", async () => {
  const { deploy, engine } = startProject({ shop });
  expect([await deploy("3", catchUp), fetches(engine)]).toEqual(["ok", 1]);
  expect([await deploy("1", withRollback), fetches(engine)]).toEqual(["ok", 1]);
  expect([await deploy("2", withRollback), fetches(engine)]).toEqual(["ok", 2]);
});
