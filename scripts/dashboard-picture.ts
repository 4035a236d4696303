/** Writes the picture in README.md: `node --import tsx scripts/dashboard-picture.ts`. Needs Debian's package `chromium`. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { type Agent, createAgent } from "../src/agent/index.ts";
import { serviceTag } from "../src/base/cluster/services.ts";
import { connectSerf } from "../src/client/index.ts";
import { DataDirectory } from "../src/dashboard/history/data-directory.ts";
import { OutageLog } from "../src/dashboard/history/outage-log.ts";
import { serveAgent } from "../src/dashboard/index.ts";

const folder = mkdtempSync(join(tmpdir(), "serf-ts-"));
const servicesByRole = { web: ["shop", "blog"], api: ["api"], db: ["postgres"], lb: [] };
const roles = ["lb", "web", "web", "web", "web", "api", "api", "db"] as const;
/** The third member of a deploy of 2.4 takes until the picture is made. */
const script = `[ "$(cat) $SERF_SELF_NAME" != "2.4 web-3" ] || while [ -d ${folder} ]; do sleep 0.1; done`;

const agents: Agent[] = [];
for (const [index, role] of roles.entries()) {
  const nodeName = `${role}-${index - roles.indexOf(role) + 1}`;
  const agent = await createAgent({
    nodeName,
    bind: `127.0.0.${index + 1}:0`,
    rpcAddress: "127.0.0.1:0",
    dataDir: join(folder, nodeName),
    tags: { role },
    startJoin: agents.slice(0, 1).map(({ bound }) => `${bound.address}:${bound.port}`),
    services: servicesByRole[role].map((name, at) => ({ name, port: 8000 + at, check: { command: "true" } })),
    eventHandlers: [`run:deploy=${script}`],
  });
  agents.push(agent);
}
await sleep(3_000);
const address = agents[0]!.rpcAddress;
const client = await connectSerf({ address });
const dataDirectory = join(folder, "dashboard");
makeUpPast(new DataDirectory(dataDirectory));
const server = await serveAgent({ address, authKey: "" }, { listen: "127.0.0.1:0", dataDirectory });
await client.deploy("api", "1.7", { drainMs: 100 });
await client.deploy("shop", "2.3", { drainMs: 100 });
const deploy = client.deploy("shop", "2.4", { drainMs: 100 });
await sleep(10_000);

const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args: ["--no-sandbox"] });
const tab = await browser.newPage({ viewport: { width: 1280, height: 600 }, colorScheme: "light" });
await tab.goto(server.url);
await tab.getByRole("region", { name: "Deploys" }).getByText("shop 2.4").waitFor();
await tab.screenshot({
  path: join(import.meta.dirname, "../docs/dashboard.png"),
  clip: { x: 0, y: 0, width: 1280, height: 545 },
});
await browser.close();

rmSync(folder, { recursive: true });
await deploy;
await server.close();
client.close();
await Promise.all(agents.map((agent) => agent.shutdown()));
rmSync(folder, { recursive: true, force: true });

/** Gives the example cluster a day that was watched, with one outage of the blog. */
function makeUpPast(directory: DataDirectory): void {
  const log = new OutageLog(directory);
  for (let agoMs = 86_400_000; agoMs >= 0; agoMs -= 10_000) {
    const isDown = (name: string) => name === "blog" && Math.abs(agoMs - 30_000_000) < 30_000;
    const names = Object.values(servicesByRole).flat();
    const tags = Object.fromEntries(names.map((name) => serviceTag(name, 80, isDown(name) ? "down" : "up")));
    const members = [{ name: "web-1", address: "127.0.0.1", status: "alive", tags }];
    log.look(log.tracker.observe(members), { pools: [], nowMs: Date.now() - agoMs });
  }
  log.pause();
}
