// `npm test -- faults deploys [OPTIONS] [CASE...]`: deploys behind real balancers, judged by their clients. Needs root.
// A CASE is its values with commas between them, as the output names it. Without one, a seed draws cases with all pairs.
//
//   --seed N        the same cases again. Default: SERF_TS_SEED, or a random number
//   --only A,B      only the drawn cases with all of these values. Repeat it for further cases
//   --build FOLDER  another built clone or release
//   --jobs N        the number of cases side by side. Default: two for each core
//   --list          prints the cases, and runs none
//   --verbose       prints the evidence of passed cases too
//
// Progress goes to standard error, and the evidence to standard output.

import { randomInt } from "node:crypto";
import { cpSync, existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../../releases/builds.ts";
import { inSandbox } from "../../support/sandbox.ts";
import { whyNoDeploys } from "../available.ts";
import { type Case, caseNamed, drawCases, nameOf, table, urlFault, valuesOf } from "./cases.ts";
import { runCase } from "./trial.ts";

const { positionals: names, values: options } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string", default: process.env["SERF_TS_SEED"] || `${randomInt(2 ** 31)}` },
    only: { type: "string", multiple: true },
    build: { type: "string", default: root },
    jobs: { type: "string", default: `${2 * availableParallelism()}` },
    list: { type: "boolean" },
    verbose: { type: "boolean" },
  },
});
const [seed, jobs] = [Number(options.seed), Number(options.jobs)];
if (!Number.isInteger(seed) || !Number.isInteger(jobs) || jobs < 1) refuse("--seed and --jobs take whole numbers");
const cases = chooseCases();
if (options.list) console.log(cases.map(nameOf).join("\n"));
else await runAll();

function chooseCases(): Case[] {
  const rows = Object.entries(table).map(([row, values]) => `\n  ${row}: ${values.join(" ")}`);
  const ofUrls = `\nAdd "url" for instances with a URL. The fault ${urlFault} needs that.`;
  const refuseValues = (given: string) =>
    refuse(`No case matches ${given}. A case has one value of each row:${rows.join("")}${ofUrls}`);
  if (names.length > 0) return names.map((name) => caseNamed(name) ?? refuseValues(name));
  const drawn = drawCases(seed);
  const matching = options.only?.flatMap((given) => {
    const found = drawn.filter((one) => given.split(",").every((value) => valuesOf(one).includes(value)));
    return found.length > 0 ? found : refuseValues(given);
  });
  return [...new Set(matching ?? drawn)];
}

async function runAll(): Promise<void> {
  const obstacle = await whyNoDeploys();
  if (obstacle !== undefined) refuse(obstacle);
  if (!existsSync(join(options.build, "dist/serf.cjs")))
    refuse(`${options.build} has no build. Run "npm run build" there.`);
  const title = `${cases.length} cases${names.length > 0 ? "" : ` of --seed ${seed}`}`;
  console.error(title);
  const waiting = [...cases];
  const failed: string[] = [];
  await inSandbox(async (sandbox) => {
    // With a copy, you can build again during the trial.
    const build = await sandbox.folder();
    for (const part of ["dist", "deploy", "package.json"])
      cpSync(join(options.build, part), join(build, part), { recursive: true });
    const work = async () => {
      for (let next = waiting.shift(); next !== undefined; next = waiting.shift())
        if (!(await passes(next, build))) failed.push(nameOf(next));
    };
    await Promise.all(Array.from({ length: jobs }, work));
  });
  if (failed.length === 0) return console.error(`passed: ${title}`);
  console.error(`FAILED: ${failed.length} of ${title}. To run them again, give these names:\n${failed.join(" ")}`);
  process.exitCode = 1;
}

async function passes(drawn: Case, build: string): Promise<boolean> {
  const beganMs = Date.now();
  const { evidence, problems, summary } = await runCase(drawn, build);
  const hasPassed = problems.length === 0;
  const seconds = Math.round((Date.now() - beganMs) / 1_000);
  const head = `${cases.indexOf(drawn) + 1}/${cases.length} ${hasPassed ? "passed" : "FAILED"} ${nameOf(drawn)}`;
  console.error([`${head} (${seconds} s): ${summary}`, ...problems.map((one) => one.split("\n")[0])].join("; "));
  if (!hasPassed || options.verbose) console.log([`=== ${nameOf(drawn)}`, ...problems, evidence].join("\n"));
  return hasPassed;
}

function refuse(reason: string): never {
  console.error(reason);
  process.exit(1);
}
