/** Property tests try the same values in each run, so that a change is the only reason for a failure. */

import * as fc from "fast-check";

fc.configureGlobal({ seed: 1 });
