/** What the checks of instances must show after the script of a run or deploy. */

import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { start, statuses } from "../runs/run-cluster.ts";

/** Once the script has run, the check passes only every third time. The first of these passes. */
const flaky = "cd FOLDER; test ! -e new || { echo >>count; test $(($(wc -l <count) % 3)) = 1; }";
const declare = (check: object, name = "shop") => JSON.stringify({ name, port: 80, check });

test.each([
  ["a drain", { drainMs: 50 }, {}],
  ["no drain", { drainMs: 0 }, {}],
  ["no drain, and a check that tolerates failures", { drainMs: 0 }, { fall: 3 }],
])("a run and a deploy with %s fail if the new version never passes twice in a row", async (_, drain, check) => {
  const { client } = await start("touch new", [{ services: [declare({ command: flaky, ...check })] }]);
  const options = { ...drain, healthTimeoutMs: 2_000 };
  const run = await client.run("job", "", { ...options, waitHealthy: true });
  const deploy = await client.deploy("shop", "2", { ...options, handler: "job" });
  expect([statuses(run), statuses(deploy)]).toEqual(["failed", "failed"]);
});

test.each([0, 50])("a deploy with a drain of %i ms gets all passes of an hourly check", async (drainMs) => {
  const hourly = (name: string) => declare({ command: `echo >>FOLDER/${name}`, interval: "1h", rise: 4 }, name);
  const { client, path } = await start(": >shop", [{ services: [hourly("shop"), hourly("blog")] }]);
  await expect.poll(async () => (await client.services()).map(({ health }) => health)).toEqual(["up", "up"]);
  expect(statuses(await client.deploy("shop", "2", { handler: "job", drainMs }))).toBe("ok");
  expect(readFileSync(path("shop")).length).toBeGreaterThanOrEqual(4);
  expect(readFileSync(path("blog")).length).toBe(1);
});

test("a run that waits for nothing still has its instances checked after its script", async () => {
  const { client } = await start("true", [{}]);
  let passes = 0;
  const server = createServer((_, response) => response.end(String(++passes)));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as { port: number };
  await client.register({ name: "shop", port, check: { http: "/", interval: "1h" } });
  await expect.poll(async () => (await client.services("shop"))[0]?.health).toBe("up");
  await client.run("job");
  await expect.poll(() => passes).toBe(3);
});
