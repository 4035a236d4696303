/** `npm test -- first-server`: follows docs/guides/FIRST-SERVER.md on bare Debian 13. Needs root and debootstrap. */

import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { whyNoMachineRoom } from "../support/system/machine-room.ts";

const here = import.meta.dirname;
const obstacle = whyNoMachineRoom();
if (obstacle !== undefined) throw new Error(obstacle);

execFileSync(join(here, "make-debian"), ["out/cache/first-server/debian"], { stdio: "inherit" });
const vitest = ["node_modules/vitest/vitest.mjs", "run", "--config", join(here, "vitest.config.ts")];
process.exitCode = spawnSync(process.execPath, [...vitest, ...process.argv.slice(2)], { stdio: "inherit" }).status ?? 1;
