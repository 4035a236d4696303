/** Starts the example, has a web server hang and go on, and holds the example to what its README says. */

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { eventually } from "../shared/hosts.ts";
import { requirePrograms, skip } from "../shared/programs.ts";

if (process.platform !== "linux") skip("This example needs Linux, for its addresses.");
requirePrograms("haproxy");

const command = fileURLToPath(new URL("../../dist/serf.cjs", import.meta.url));
const example = spawn(fileURLToPath(new URL("run", import.meta.url)), { stdio: ["ignore", "pipe", "inherit"] });
const ended = once(example, "exit");
let printed = "";
example.stdout.on("data", (chunk) => {
  printed += chunk;
});
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => example.kill("SIGTERM"));

try {
  await eventually("the example to be ready", () => example.exitCode !== null || printed.includes("Ready: "));
  assert.equal(example.exitCode, null, `./run has exited:\n${printed}`);
  const hanging = Number(/web1: process (\d+)/.exec(printed)?.[1]);
  await answersComeFrom("web1", "web2");

  process.kill(hanging, "SIGSTOP");
  const stoppedMs = performance.now();
  await eventually("web1 to be down", async () => /web1 .* alive +check=down/.test(await serf("lb", "members")));
  console.log(`web1 hangs: the cluster knows after ${((performance.now() - stoppedMs) / 1000).toFixed(1)} s`);
  await answersComeFrom("web2");
  assert.match(await serf("web1", "plugin", "check", "status"), /down .* check=down +no answer in 1000 ms/);

  process.kill(hanging, "SIGCONT");
  await answersComeFrom("web1", "web2");
  console.log("web1 answers: it is back");
} finally {
  example.kill("SIGTERM");
  await ended;
}

/** Until twenty requests in a row are answered, by just these. */
async function answersComeFrom(...names: readonly string[]): Promise<void> {
  await eventually(`answers of just ${names.join(" and ")}`, async () => {
    const answers = new Set<string>();
    for (let count = 0; count < 20; count++) {
      const answer = await fetch("http://127.0.0.10:8010/", { signal: AbortSignal.timeout(1000) });
      answers.add((await answer.text()).trim());
    }
    assert.deepEqual([...answers].sort(), names);
  });
}

async function serf(node: "lb" | "web1", name: string, ...words: readonly string[]): Promise<string> {
  const address = node === "lb" ? "127.0.0.10:7374" : "127.0.0.11:7374";
  const args = [command, name, `-rpc-addr=${address}`, ...words];
  return (await promisify(execFile)(process.execPath, args)).stdout;
}
