// Runs tests with the installed package under jest's default settings. jest has its own loader for CommonJS, and runs
// tests in another realm than Node's modules.

import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

const tests = `
const { createSerf, SerfError } = require("serf-ts");
const { createAgent } = require("serf-ts/agent");
const { connectSerf } = require("serf-ts/client");
const { createTestCluster } = require("serf-ts/testing");

test("a cluster in memory has the classes of the main entry point", async () => {
  const cluster = await createTestCluster({ nodes: 2 });
  const [a, b] = cluster.nodes;
  const [event] = await Promise.all([b.once("user"), a.userEvent("deploy", Buffer.from("v1"))]);
  expect(event.payload).toEqual(Buffer.from("v1"));
  await expect(a.userEvent("large", "x".repeat(9999))).rejects.toBeInstanceOf(SerfError);
  await cluster.close();
});

test("a client sends an event through an agent to a node, with a key", async () => {
  const key = Buffer.alloc(32, 1);
  const bind = "127.0.0.1:0";
  const agent = await createAgent({ nodeName: "a", bind, rpcAddress: bind, encryptKey: key.toString("base64") });
  const node = await createSerf({ nodeName: "b", bind, memberlist: { keys: [key] } });
  const client = await connectSerf({ address: agent.rpcAddress });
  try {
    await agent.join(["127.0.0.1:" + node.localMember.port]);
    expect(await client.members({ name: "a|b" })).toHaveLength(2);
    const [event] = await Promise.all([node.once("user"), client.userEvent("deploy", "v2")]);
    expect(event.payload.toString()).toBe("v2");
  } finally {
    client.close();
    await Promise.all([node.shutdown(), agent.shutdown()]);
  }
});

test.each(["memberlist", "plugins", "simulator"])("serf-ts/%s can be required", (name) => {
  expect(Object.keys(require("serf-ts/" + name))).not.toEqual([]);
});
`;

/** `folder` has the package in its node_modules. */
export function checkJest(folder) {
  const project = join(folder, "with-jest");
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), "{}");
  writeFileSync(join(project, "sample.test.js"), tests);
  const require = createRequire(import.meta.url);
  const flags = ["--testTimeout=60000", `--cacheDirectory=${join(folder, "jest-cache")}`];
  execFileSync(process.execPath, [require.resolve("jest/bin/jest"), ...flags], {
    cwd: project,
    stdio: "inherit",
    timeout: 300_000,
  });
}
