// `npm test -- faults pools [--operations 100] [--seed N] [--release VERSION]`: a site under operations that a seed draws,
// judged by its clients. Needs root. --release tries that version instead of today's build.

import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { buildRelease, isInHistory, releases, root } from "../../releases/builds.ts";
import { Sandbox } from "../../support/sandbox.ts";
import { whyNoPools } from "../available.ts";
import { runPoolTrial } from "./trial.ts";

const { values } = parseArgs({
  allowPositionals: true,
  options: { operations: { type: "string", default: "100" }, seed: { type: "string" }, release: { type: "string" } },
});
const [seed, operations] = [Number(values.seed ?? randomInt(2 ** 31)), Number(values.operations)];
const last = releases.at(-1)!;
const tried = releases.find(({ version }) => version === values.release);
const obstacle =
  (await whyNoPools()) ??
  (Number.isInteger(seed) && operations >= 1 ? undefined : "--seed and --operations take whole numbers") ??
  (values.release === undefined || tried !== undefined ? undefined : `there is no release ${values.release}`) ??
  (isInHistory(last) ? undefined : "the upgrade needs a clone with history");
if (obstacle !== undefined) {
  console.error(obstacle);
  process.exit(1);
}

const former = buildRelease(tried ?? last);
// Another spelling of the folder, so that the trial takes it for an upgrade.
const current = tried === undefined ? root : `${former}/.`;
const sandbox = new Sandbox();
process.once("SIGINT", () => void sandbox.close().finally(() => process.exit(1)));
console.error(`seed ${seed}`);
const options = {
  seed,
  operations,
  builds: { current, former },
  downloadSeconds: 30,
  hasOneSite: tried !== undefined,
  progress: console.error,
};
const result = await runPoolTrial(sandbox, options).finally(() => sandbox.close());
const hasPassed = result.problems.length === 0;
if (!hasPassed) console.log([...result.timeline, ...result.problems].join("\n"));
console.log(
  `${hasPassed ? "passed" : "FAILED"}: --seed ${seed}, ${result.operations.length} operations, ${result.requests} requests, ` +
    `of them ${result.downloads} downloads and ${result.sticky} sticky. ${result.excused} failed at a backend without power.`,
);
process.exit(hasPassed ? 0 : 1);
