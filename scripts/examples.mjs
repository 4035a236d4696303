// `npm run examples`: runs the `check` of every example and prints a table. It first builds outdated files.
// Arguments select examples by name. `--all` also runs the
// slow parts of the checks. Four examples run at once, because they mostly wait. A check that exits with 77 was skipped,
// because this machine cannot run it. Its last line gives the reason.

import { execFile } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { prepareClone, root } from "./clone.mjs";
import { contain } from "./contained-run.mjs";

const slowParts = process.argv.includes("--all") ? ["--all"] : [];
const timeoutMs = slowParts.length > 0 ? 900_000 : 600_000;
const skippedStatus = 77;
const sideBySide = 4;
const outputBytesMax = 16 * 1024 * 1024;

prepareClone();

const all = readdirSync(join(root, "examples")).filter((name) => existsSync(join(root, "examples", name, "check")));
const wanted = process.argv.slice(2).filter((word) => !slowParts.includes(word));
const unknown = wanted.filter((name) => !all.includes(name));
if (unknown.length > 0) {
  console.error(`no example ${unknown.join(", ")}; there are: ${all.join(", ")}`);
  process.exit(1);
}

let failed = 0;
/** The longest begin first, so that none runs alone in the end. */
const longest = ["deploy-pipeline", "elastic-web", "web-load-balancer", "two-sites"];
const waiting = (wanted.length > 0 ? wanted : all).toSorted((a, b) => longest.indexOf(b) - longest.indexOf(a));
process.exitCode = await contain(async (env, signal) => {
  await Promise.all(Array.from({ length: sideBySide }, () => checkNext({ env, signal })));
  return failed === 0 ? 0 : 1;
});

async function checkNext(options) {
  while (waiting.length > 0 && !options.signal.aborted) await check(waiting.shift(), options);
}

async function check(name, options) {
  const startedMs = performance.now();
  const { ended, stdout, stderr } = await run(join(root, "examples", name, "check"), options);
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  const isSkipped = ended === skippedStatus;
  const verdict = isSkipped ? "skipped" : ended === 0 ? "ok" : "FAILED";
  const reason = isSkipped ? `  ${stderr.trim().split("\n").at(-1)}` : "";
  console.log(`${name.padEnd(24)} ${verdict.padEnd(8)} ${seconds.padStart(6)} s${reason}`);
  if (isSkipped || ended === 0) return;
  failed += 1;
  console.log(`${stdout}${stderr}\nended with ${ended}`);
}

/** Resolves with the exit status, the signal, or the reason why the program could not start. */
function run(program, options) {
  return new Promise((resolve) => {
    execFile(
      program,
      slowParts,
      { ...options, timeout: timeoutMs, maxBuffer: outputBytesMax },
      (error, stdout, stderr) => resolve({ ended: error === null ? 0 : (error.signal ?? error.code), stdout, stderr }),
    );
  });
}
