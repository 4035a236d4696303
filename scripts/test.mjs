// `npm test`: runs all tests, from any state of the clone. `npm test -- NAME` runs a project of vitest.config.ts, or one
// of the long checks below. Other arguments go to the test runner: `npm test -- test/e2e/secrets.test.ts`.

import { runNode } from "./run-node.mjs";

const projects = ["unit", "simulation", "contracts", "interop", "swarm"];
const checks = new Map([
  ["campaign", "test/campaign/main.ts"],
  ["deb", "scripts/test-package-deb.mjs"],
  ["differential", "test/interop/differential/main.ts"],
  ["faults", "test/faults/main.ts"],
  ["package", "scripts/check-package.mjs"],
]);
const vitest = [
  "node_modules/vitest/vitest.mjs",
  "run",
  "--reporter=default",
  "--reporter=./scripts/summary-reporter.mjs",
];

const parameters = process.argv.slice(2);
const [name, ...rest] = parameters;

runNode("scripts/prepare.mjs");
if (checks.has(name)) runNode("--import", "tsx", checks.get(name), ...rest);
else runNode(...vitest, ...(projects.includes(name) ? ["--project"] : []), ...parameters);
