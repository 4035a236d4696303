import assert from "node:assert/strict";
import { test } from "node:test";
import { createTestCluster } from "serf-ts/testing";
import { acceptDeploys, deployToAll } from "./rolling-deploy.ts";

const web = { tags: { role: "web", version: "v1" } };
const names = ["admin", "web-1", "web-2", "web-3"] as const;
const options = names.map((nodeName) => ({ nodeName, ...(nodeName !== "admin" && web) }));

test("a rolling deploy updates one member at a time", async () => {
  await using cluster = await createTestCluster({ nodes: options });
  const [admin, ...members] = cluster.nodes;
  const log: string[] = [];
  for (const node of members)
    acceptDeploys(node, async (version) => {
      log.push(`${node.localMember.name} begins`);
      await cluster.advance(10_000);
      log.push(`${node.localMember.name} has ${version}`);
    });
  assert.deepEqual(await deployToAll(admin!, "web", "v2"), ["web-1", "web-2", "web-3"]);
  assert.deepEqual(
    log,
    ["web-1", "web-2", "web-3"].flatMap((name) => [`${name} begins`, `${name} has v2`]),
  );
});

test("a rolling deploy stops at a failed member and leaves the remaining members on the old version", async () => {
  await using cluster = await createTestCluster({ nodes: options });
  const [admin, ...members] = cluster.nodes;
  for (const node of members)
    acceptDeploys(node, async () => {
      if (node.localMember.name === "web-2") throw new Error("the disk is full");
    });
  await assert.rejects(deployToAll(admin!, "web", "v2"), /^Error: web-2 did not become healthy with version v2$/);
  assert.deepEqual(
    ["web-1", "web-2", "web-3"].map((name) => admin!.member(name)?.tags["version"]),
    ["v2", "v1", "v1"],
  );
});

test("a rolling deploy fails if a member crashes during its update", async () => {
  await using cluster = await createTestCluster({ nodes: options });
  const [admin, first] = cluster.nodes;
  acceptDeploys(first!, async () => {
    await cluster.advance(1_000);
    cluster.crash(first!);
  });
  await assert.rejects(deployToAll(admin!, "web", "v2"), /^Error: web-1 did not become healthy/);
});

test("a node that has just started deploys to all members", async () => {
  await using cluster = await createTestCluster({ nodes: [{ nodeName: "web-1", ...web }] });
  acceptDeploys(cluster.nodes[0], async () => undefined);
  const admin = await cluster.createSerf({ join: cluster.addresses });
  assert.deepEqual(await deployToAll(admin, "web", "v2"), ["web-1"]);
});
