/** Writes the picture in README.md: `node --import tsx scripts/dashboard-picture.ts`. Needs Debian's package `chromium`. */

import { join } from "node:path";
import { chromium } from "playwright-core";
import { DashboardStandIn, madeUpMember } from "../test/support/fakes/dashboard-stand-in.ts";

const members = Array.from({ length: 100 }, (_, i) => madeUpMember(i));
const nowMs = Date.now();
const at = (minutes: number) => ({ timeMs: nowMs - minutes * 60_000 });
const some = (status: string, ...numbers: readonly number[]) => numbers.map((i) => madeUpMember(i, { status }));
const [suspect] = some("alive", 94);
const suspicion = {
  sinceMs: nowMs - 3_000,
  accusers: [0, 21].map((i) => ({ name: members[i]!.name, sinceMs: nowMs - 3_000 })),
};

async function draw(page: string): Promise<void> {
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args: ["--no-sandbox"] });
  const tab = await browser.newPage({ viewport: { width: 1280, height: 600 }, colorScheme: "light" });
  await tab.goto(page);
  await tab.getByText("failover").waitFor();
  await tab.screenshot({ path: join(import.meta.dirname, "../docs/dashboard.png"), fullPage: true });
  await browser.close();
}

const server = new DashboardStandIn(members);
await server.start();
server.report({ ...at(130), kind: "member-join", members: members.slice(90, 93) });
server.report({ ...at(95), kind: "user", name: "deploy", payload: "version=2.4.0 canary", lamportTime: 1 });
server.report({ ...at(60), kind: "member-leave", members: some("left", 95) });
server.report({ ...at(14), kind: "query", name: "load", payload: "", lamportTime: 1 });
server.report({ ...at(6), kind: "member-failed", members: some("failed", 4, 34, 64) });
server.report({ ...at(4), kind: "user", name: "failover", payload: "primary=db-21", lamportTime: 2 });
server.report({ timeMs: suspicion.sinceMs, kind: "member-suspicion", members: [{ ...suspect!, suspicion }] });
await draw(server.url);
await server.stop();
