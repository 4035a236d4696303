/** Runs on lb-1. Follows the README while clients load both sites, and fails if one of their requests does. */

import assert from "node:assert/strict";
import { exec } from "node:child_process";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { text } from "node:stream/consumers";
import { eventually } from "../shared/hosts.ts";

type Site = "shop" | "blog";

const drain = process.argv.find((word) => word.startsWith("--drain=")) ?? "";
const ca = readFileSync(process.env["CURL_CA_BUNDLE"] ?? "");
const requests: Promise<unknown>[] = [];
const failures: string[] = [];
const two = ["shop-1.web-1", "shop-1.web-2"];
const three = [...two, "shop-2.web-2"];
const replaced = ["shop-2.web-1", "shop-3.web-2", "shop-4.web-2"];
const blogs = ["blog-1.web-1", "blog-1.web-2"];

await expectAnswers("shop", "1.0", two);
await expectAnswers("blog", "1.0", blogs);
// Requests from before the sites were up do not count.
failures.length = 0;
// Each container always has requests that are half answered, which HAProxy cannot repeat elsewhere.
const load = setInterval(() => {
  for (const site of ["shop", "blog"] as const) requests.push(request(site, "/slow").catch(() => undefined));
}, 100);

await run("on web-2 podman run -d -p 8000 --name shop-2 --hostname shop-2.web-2 shop:1.0");
await expectAnswers("shop", "1.0", three);

await run(`serf deploy ${drain} shop 1.1`);
await expectAnswers("shop", "1.1", replaced);
assert.equal((await run("serf services shop")).match(/ up .*version=1\.1/g)?.length, 3);

for (const [version, reason] of [
  ["1.2", /HTTP 500.*1 failed: web-1/s],
  ["1.3", /shop has no new instance.*1 failed: web-1/s],
] as const) {
  const output = await run(`serf deploy ${drain} -health-timeout 8s shop ${version}`, 1);
  assert.match(output, reason);
  await expectAnswers("shop", "1.1", replaced);
  assert.equal((await run("serf services shop")).match(/ up .*version=1\.1/g)?.length, 3);
}

await run("on web-2 serf maint -enable -service shop -id shop-4");
await expectAnswers("shop", "1.1", replaced.slice(0, 2));
await Promise.all(requests);
await run("on web-2 podman rm -f shop-4");
await eventually("shop-4 to leave the list", async () => !(await run("serf services shop")).includes("shop-4"));
await run("on web-2 serf maint -disable -service shop -id shop-4");

clearInterval(load);
await Promise.all(requests);
await expectAnswers("blog", "1.0", blogs);
expectNoFailure();
console.log(`None of ${requests.length} requests failed`);

async function request(site: Site, path: string): Promise<string> {
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(`https://${site}.example${path}`, { ca, signal: AbortSignal.timeout(30_000) }, resolve).on("error", reject);
    });
    const body = (await text(response)).trim();
    assert(response.statusCode === 200 && body.startsWith(site), `status ${response.statusCode}: ${body}`);
    return body;
  } catch (error) {
    failures.push(`${site}: ${error}`);
    throw error;
  }
}

/** Waits until just these containers answer, with this version. */
async function expectAnswers(site: Site, version: string, containers: readonly string[]): Promise<void> {
  await eventually(`answers of ${containers.join(", ")}`, async () => {
    const answers = await Promise.allSettled(Array.from({ length: 20 }, () => request(site, "/")));
    const seen = answers.map((answer) => (answer.status === "fulfilled" ? answer.value : String(answer.reason)));
    assert.deepEqual(new Set(seen), new Set(containers.map((name) => `${site} ${version} from ${name}`)));
  });
}

function expectNoFailure(): void {
  assert(failures.length === 0, `${failures.length} of ${requests.length} requests failed: ${[...new Set(failures)]}`);
}

async function run(command: string, exitCode = 0): Promise<string> {
  const [code, output] = await new Promise<[unknown, string]>((resolve) => {
    exec(`${command} 2>&1`, (error, stdout) => resolve([error === null ? 0 : error.code, stdout]));
  });
  console.log(`lb-1# ${command}\n${output}`);
  assert.equal(code, exitCode, `${command} exited with ${code}`);
  expectNoFailure();
  return output;
}
