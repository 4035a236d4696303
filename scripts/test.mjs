// `npm test`: runs the quick tests, from any state of the clone. `npm test -- NAME` runs one of the parts or long checks
// below. Other arguments go to the test runner: `npm test -- test/interop/agent/secrets.test.ts`.

import { spawnSync } from "node:child_process";
import { fetchSerf, prepareClone, root } from "./clone.mjs";
import { runContained } from "./contained-run.mjs";

/** The projects of vitest.config.ts in each part. */
const parts = new Map([
  ["quick", "!*-slow*"],
  ["slow", "*-slow*"],
  ["all", "*"],
  ...["unit", "properties", "simulation", "swarm", "contracts", "interop"].map((name) => [name, `${name}*`]),
]);
const checks = new Map([
  ["campaign", "test/simulation/campaign/main.ts"],
  ["deb", "test/package/deb.mjs"],
  ["deploys", "test/deploys/main.ts"],
  ["differential", "test/interop/differential/main.ts"],
  ["engines", "test/engines/main.ts"],
  ["faults", "test/faults/main.ts"],
  ["first-server", "test/first-server/main.ts"],
  ["releases", "test/releases/main.ts"],
  ["system", "test/package/systems/main.ts"],
]);
const vitest = ["node_modules/vitest/vitest.mjs", "run"];
/** Coverage sees only tests in the runner's processes. Fuzzing is left out, because it measures its own coverage. */
const coverage = ["--coverage", ...["unit", "simulation*", "contracts*"].map((name) => `--project=${name}`)];

const parameters = process.argv.slice(2);
const [name = "quick", ...rest] = parameters;

prepareClone();
if (!["unit", "properties", "simulation", "contracts", "swarm", "campaign", "package", "coverage"].includes(name))
  fetchSerf();
process.exitCode = await run();

function run() {
  // This check downloads packages, so it needs the user's whole environment.
  if (name === "package")
    return spawnSync(process.execPath, ["test/package/main.mjs", ...rest], { cwd: root, stdio: "inherit" }).status ?? 1;
  if (name === "faults" && rest[0] === "pools")
    return runContained("--import", "tsx", "test/faults/pools/main.ts", ...rest);
  if (name === "faults" && rest[0] === "deploys")
    return runContained("--import", "tsx", "test/faults/deploys/main.ts", ...rest.slice(1));
  if (name === "coverage") return runContained(...vitest, ...coverage, ...rest);
  if (checks.has(name)) return runContained("--import", "tsx", checks.get(name), ...rest);
  return runContained(...vitest, ...(parts.has(name) ? [`--project=${parts.get(name)}`, ...rest] : parameters));
}
