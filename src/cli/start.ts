#!/usr/bin/env node
/** The entry point, dist/serf.cjs. Node compiles this file at each start, so it does no more than load a bundle. */

import "./process/signals.ts";
import { loadBundle } from "./process/compiled-code.ts";

const oldestNode = 26;

// npm only warns of an older Node. There, the agent would start, and fail at the first function that is missing.
if (Number.parseInt(process.versions.node, 10) < oldestNode) {
  process.stderr.write(
    `serf-ts needs Node.js ${oldestNode} or later, but ${process.execPath} is ${process.versions.node}. Upgrade Node.js.\n`,
  );
  process.exitCode = 1;
} else loadBundle("./serf-command.cjs");
