/**
 * Writes the picture in README.md, a screenshot of `serf demo`: `node --import tsx scripts/dashboard-picture.ts`.
 * It takes ten minutes, and needs Debian's package `chromium`, and `script` for a terminal.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";

const root = join(import.meta.dirname, "..");
const demo = spawn("script", ["-qfec", "./serf demo", "/dev/null"], { cwd: root, stdio: ["pipe", "pipe", "inherit"] });
let output = "";
demo.stdout.setEncoding("utf8").on("data", (text) => {
  output += text;
});

async function printed(pattern: RegExp): Promise<string> {
  while (!pattern.test(output)) {
    if (demo.exitCode !== null) throw new Error(`The demo has ended:\n${output}`);
    await sleep(100);
  }
  return pattern.exec(output)![0];
}

function press(key: string, answer: RegExp): Promise<string> {
  output = "";
  demo.stdin.write(key);
  return printed(answer);
}

const url = await printed(/(?<=dashboard +)http:\S+(?=\s)/);
const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args: ["--no-sandbox"] });
const tab = await browser.newPage({ viewport: { width: 1280, height: 480 }, colorScheme: "light" });
await tab.goto(url);
await sleep(60_000);
await press("d", /3 ok/);
// The strip of a service shows ten minutes.
await sleep(8 * 60_000);
await press("k", /noticed after/);
await sleep(5_000);
await press("r", /serf agent/);
await sleep(10_000);
await press("d", /web-2: running the script/);
await sleep(1_000);
await tab.screenshot({ path: join(root, "docs/dashboard.png") });
await browser.close();
demo.stdin.write("q");
await once(demo, "close");
