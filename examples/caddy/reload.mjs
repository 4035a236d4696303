// Shows without serf-ts that Caddy's reload resets some connections. It needs `caddy`, and the ports 2019 and 8080.

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { Agent, get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const admin = "http://127.0.0.1:2019";
const isTaken = await fetch(admin).catch(() => false);
if (isTaken) throw new Error("Another program has the port 2019. Run this in a network namespace of its own");

const home = mkdtempSync(join(tmpdir(), "caddy-"));
const caddy = spawn("caddy", ["run"], { cwd: home, env: { PATH: process.env.PATH, HOME: home }, stdio: "ignore" });
try {
  await sleep(2_000);
  for (const keepAlive of [false, true])
    console.log(keepAlive ? "keep-alive:" : "new connections:", await measure(keepAlive));
} finally {
  caddy.kill("SIGKILL");
  rmSync(home, { recursive: true, force: true });
}

async function load(body) {
  const server = { listen: ["127.0.0.1:8080"], routes: [{ handle: [{ handler: "static_response", body }] }] };
  const config = JSON.stringify({ apps: { http: { servers: { server } } } });
  const headers = { "Content-Type": "application/json", Origin: admin, Connection: "close" };
  await fetch(`${admin}/load`, { method: "POST", headers, body: config });
}

/** Reloads Caddy 100 times, while eight clients send requests. */
async function measure(keepAlive) {
  const [agent, counts] = [new Agent({ keepAlive }), { answered: 0, lost: 0 }];
  const ask = (done) =>
    get("http://127.0.0.1:8080/", { agent }, (response) => response.resume().on("end", () => done("answered"))).on(
      "error",
      () => done("lost"),
    );
  await load("first");
  let isOver = false;
  const clients = Array.from({ length: 8 }, async () => {
    while (!isOver) counts[await new Promise(ask)] += 1;
  });
  for (let reload = 0; reload < 100; reload++) await load(`reload ${reload}`).then(() => sleep(50));
  isOver = true;
  await Promise.all(clients);
  agent.destroy();
  return counts;
}
