#!/usr/bin/env node
/** The entry point, dist/serf.cjs. Node compiles this file at each start, so it does no more than load a bundle. */

import "./process/signals.ts";
import { loadBundle } from "./process/compiled-code.ts";

loadBundle("./serf-command.cjs");
