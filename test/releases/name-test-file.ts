/** Runs before each test file of a release. Today's build notes this name when it is loaded. */

import { expect } from "vitest";

process.env["RELEASE_TEST_FILE"] = expect.getState().testPath;
