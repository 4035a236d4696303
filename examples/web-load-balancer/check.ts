/** Deploys, and starts, stops and kills machines under load, and checks what the README promises. */

import assert from "node:assert/strict";
import { eventually } from "../shared/hosts.ts";
import { writeArtefacts } from "./artefacts.ts";
import { Lab, type Load } from "./lab.ts";

const isLong = process.argv.includes("--all");
const lab = await Lab.open();
for (const signal of ["SIGINT", "SIGTERM"] as const)
  process.once(signal, () => void lab.machines.close().finally(() => process.exit(1)));
console.log(`machines: ${lab.machines.title}`);

try {
  if (process.argv.includes("--artefacts")) await writeArtefacts(lab);
  else await check();
} finally {
  await lab.machines.close();
}

async function check(): Promise<void> {
  await lab.start("s1", "ha", "s2");
  console.log("s1 was started before the load balancer, s2 after it: the page of statistics shows both");

  const readLoad = await lab.load();
  const [program] = JSON.parse(await lab.machines.run("s1", "serf", "plugin", "process", "status"));
  await lab.machines.run("s1", "sh", "-c", `kill -9 ${program.pid}`);
  await eventually("a second start of the web server", async () => {
    assert.equal((await lab.machines.logs("s1")).split("serves on port").length, 3);
  });
  console.log("the web server of s1 was killed: its supervisor started it again");

  await lab.followed();
  await checkDeploys(readLoad);

  for (let round = 0; round < (isLong ? 2 : 1); round++) {
    await lab.stop("s1");
    await lab.start("s3");
    await lab.stop("s2");
    await lab.start("s1", "s2");
    await lab.stop("s3");
  }
  const stopped = await settled(readLoad);
  assert.deepEqual(stopped.failures, {});
  assert.deepEqual(Object.keys(stopped.answers).sort(), ["s1", "s2", "s3"]);
  console.log(`${stopped.requests} requests while machines were stopped and started: none failed`);
  if (!isLong) return;

  for (const name of ["s1", "s2", "s1"]) {
    await lab.kill(name);
    await lab.start(name);
  }
  const killed = await settled(readLoad);
  const failures = Object.values(killed.failures).reduce((sum, count) => sum + count, 0);
  const requests = killed.requests - stopped.requests;
  console.log(`${requests} requests while machines were killed: ${failures} failed`);
  assert.ok(failures <= requests / 100, JSON.stringify(killed.failures));
}

async function checkDeploys(readLoad: () => Promise<Load>): Promise<void> {
  const deploy = (words: string) =>
    lab.machines.run(
      "ha",
      "sh",
      "-c",
      `serf run -service web -batch 1 -drain 2s -wait-healthy ${words}; echo "exit $?"`,
    );
  const served = () => lab.machines.curl("-si", "http://localhost/");
  assert.match(await deploy("deploy v2"), /2 ok: s1, s2\nexit 0/);
  await lab.followed();
  assert.match(await served(), /version: v2/);
  assert.match(await deploy("-health-timeout 3s deploy bad"), /1 failed: s1 \(not healthy.*1 skipped: s2 .*exit 1/s);
  assert.match(await served(), /version: v2.*s2/s);
  assert.match(await deploy("-node s1 deploy v2"), /1 ok: s1\nexit 0/);
  await lab.followed();
  const { requests, failures } = await settled(readLoad);
  assert.deepEqual(failures, {});
  console.log(`v2 was deployed, and a bad version stopped after s1: none of ${requests} requests failed`);
}

/** The totals with the requests that were open when it was called. */
async function settled(readLoad: () => Promise<Load>): Promise<Load> {
  const { requests } = await readLoad();
  await eventually("more requests", async () => (await readLoad()).requests > requests + 100);
  return readLoad();
}
