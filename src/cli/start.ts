#!/usr/bin/env node
/** Becomes dist/serf.cjs. It is small, because Node compiles it at each start. */

import "./process/signals.ts";
import { loadBundle } from "./process/compiled-code.ts";

loadBundle("./serf-command.cjs");
