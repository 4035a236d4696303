/** Programs as workers of `node:cluster`, whose primary can also give them the variables of pm2. */

import { fork } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";
import { createSerf } from "../../../src/index.ts";
import { gate, start } from "../../contracts/runs/run-cluster.ts";

const patience = { timeout: 30_000 };

const program = (options: object) => `import cluster from "node:cluster";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
if (cluster.isPrimary) {
  process.on("disconnect", process.exit).on("message", async ({ env, signal }) => {
    if (signal) Object.values(cluster.workers)[0].process.kill(signal);
    else await once(cluster.fork(env), "message");
    process.send("done");
  });
} else {
  const { createSerf } = await import("${pathToFileURL("dist/index.js")}");
  const node = await createSerf(${JSON.stringify(options)});
  const warmMs = Date.now() + Number(process.env.WARM_MS ?? 0);
  await node.provide({ name: "api", check: () => sleep(Number(process.env.CHECK_MS ?? 0), Date.now() >= warmMs) });
  await node.joined;
  process.send("ready");
  await once(process, "SIGINT");
  await node.drain();
  await node.leave();
  process.exit();
}`;

async function startPrimary(hasAgent = true, script = `touch began; ${gate}`) {
  const cluster = await start(script, [{}], { start_first: "api" });
  const address = `127.0.0.1:${cluster.agents[0]!.bound.port}`;
  const file = cluster.path("app.mjs");
  writeFileSync(file, program(hasAgent ? { agent: address } : { bind: "127.0.0.1:0", join: [address] }));
  const primary = fork(file, { execArgv: [] });
  onTestFinished(() => void primary.kill());
  const tell = (command: object) => {
    primary.send(command);
    return once(primary, "message");
  };
  const healths = async () =>
    (await cluster.client.services())
      .map(({ health }) => health)
      .sort()
      .join(" ");
  return { ...cluster, address, file, healths, tell };
}

interface Replacement {
  readonly signal?: string;
  readonly endsEarly?: boolean;
  readonly edits?: boolean;
  readonly env?: object;
  readonly nextEnv?: object;
}

const crash = { signal: "SIGKILL" };
const pm2 = { pm_id: "0", created_at: "1", restart_time: "0" };

describe.skipIf(process.platform === "win32")("workers", () => {
  // A deploy keeps its new instances in maintenance until the cutover.
  test.each<[string, Replacement, string]>([
    ["old after a crash", crash, "up up"],
    ["old after a drain", { signal: "SIGINT" }, "up up"],
    ["old after a crash just before the deploy", { ...crash, endsEarly: true }, "up up"],
    ["old if pm2 restarts it by itself", { ...crash, env: pm2, nextEnv: { restart_time: "1" } }, "up up"],
    ["new beside the old ones", {}, "maintenance up up"],
    ["new with another script", { ...crash, edits: true }, "maintenance up"],
    ["new with other variables", { ...crash, nextEnv: { VERSION: "2" } }, "maintenance up"],
    ["new if a command of pm2 starts it", { ...crash, env: pm2, nextEnv: { created_at: "2" } }, "maintenance up"],
  ])("during a deploy, a further worker of one primary is %s", async (_, how, expected) => {
    const { client, file, healths, openGate, tell, untilFile } = await startPrimary();
    const { edits, endsEarly, env, nextEnv, signal } = how;
    for (const _ of ["first", "second"]) await tell({ env });
    await expect.poll(healths, patience).toBe("up up");
    if (endsEarly) await tell({ signal }).then(() => expect.poll(healths, patience).toBe("up"));
    const deploy = client.deploy("api", "2", { handler: "job" });
    await untilFile("began");
    if (signal && !endsEarly) await tell({ signal });
    if (edits) appendFileSync(file, "\n");
    const known = (await client.services()).map(({ id }) => id);
    await tell({ env: { ...env, ...nextEnv } });
    await expect.poll(async () => (await client.services()).some(({ id }) => !known.includes(id)), patience).toBe(true);
    await expect.poll(healths, patience).toBe(expected);
    openGate();
    await deploy;
  });

  test.each([
    [1, "failed", /has crashed after the cutover/],
    [2, "ok", /^$/],
  ])(
    "if one of %i new workers crashes after the cutover and returns, the deploy is %s",
    async (count, status, reason) => {
      const script = `touch began; ${gate}; rm go; node ${resolve("dist/serf.cjs")} cutover; touch done; ${gate}`;
      const { client, healths, openGate, tell, untilFile } = await startPrimary(true, script);
      const deploy = client.deploy("api", "2", { handler: "job", nodes: ["web-1"] });
      await untilFile("began");
      for (let started = 0; started < count; started++) await tell({});
      openGate();
      await untilFile("done");
      await tell(crash);
      await tell({});
      await expect.poll(healths, patience).toBe(Array(count).fill("up").join(" "));
      openGate();
      expect((await deploy).results).toMatchObject([{ status, reason: expect.stringMatching(reason) }]);
    },
  );

  test.each([
    [true, { CHECK_MS: 2_000 }],
    [false, { CHECK_MS: 2_000 }],
    [true, { WARM_MS: 1_500 }],
  ])("the reload of the only worker leaves no gap (under an agent: %s, %j)", async (hasAgent, env) => {
    const { address, tell } = await startPrimary(hasAgent);
    const caller = await createSerf({ nodeName: "caller", bind: "127.0.0.1:0", join: [address] });
    onTestFinished(() => caller.shutdown());
    const api = caller.service("api");
    await tell({});
    await api.ready();
    const counts: number[] = [];
    api.onChange(({ length }) => counts.at(-1) !== length && counts.push(length));
    await tell({ env });
    await tell({ signal: "SIGINT" });
    await expect.poll(() => counts.slice(-2), patience).toEqual([2, 1]);
    expect(counts).not.toContain(0);
  });
});
