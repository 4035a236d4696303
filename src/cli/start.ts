#!/usr/bin/env node
/** The entry point, built into dist/serf.cjs. It only loads the main bundle, because Node compiles it at each start. */

import "./process/signals.ts";
import { loadBundle } from "./process/compiled-code.ts";

loadBundle("./serf-command.cjs");
