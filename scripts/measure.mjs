// `npm run bench -- NAME` runs bench/NAME.ts, and `npm run experiment -- NAME` runs bench/experiments/NAME.ts, after
// building outdated files. The default name is `main`. Further arguments go to the program.

import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fetchSerf, prepareClone, root } from "./clone.mjs";
import { runContained } from "./contained-run.mjs";

const [folder, ...parameters] = process.argv.slice(2);
const name = /^\w/.test(parameters[0] ?? "") ? parameters.shift() : "main";
const names = readdirSync(join(root, folder))
  .filter(isProgram)
  .map((file) => basename(file, ".ts"));

if (folder === "bench" && name === "bursts") {
  console.error("To measure bursts, run: npm run bench -- cluster 5 --skip cost,events,rpc,detection --loss 5");
  process.exit(1);
}
const choice = `The first argument names one of: ${names.join(", ")}`;
if (!names.includes(name)) {
  console.error(choice);
  process.exit(1);
}
if (name === "main" && parameters.includes("--help")) console.log(choice);

// Simulations of 10,000 nodes need the large heap. The observer of many agents must rarely pause to collect garbage.
const memory = name === "cluster" ? "--max-semi-space-size=64" : "--max-old-space-size=12288";
prepareClone();
if (folder === "bench") fetchSerf();
process.exitCode = await runContained(
  "--expose-gc",
  memory,
  "--import",
  "tsx",
  join(folder, `${name}.ts`),
  ...parameters,
);

/** Workers and modules with exports are parts of other programs, and measure nothing by themselves. */
function isProgram(file) {
  return (
    /(?<!-worker)\.ts$/.test(file) &&
    !/^export (?!type|interface)/m.test(readFileSync(join(root, folder, file), "utf8"))
  );
}
