/** Runs before each test file of a release. Today's build notes this name when it is loaded. */

import { writeFileSync } from "node:fs";
import { expect } from "vitest";

const { testPath = "" } = expect.getState();
process.env["RELEASE_TEST_FILE"] = testPath;
// A command that does not inherit the environment notes the id of its parent.
writeFileSync(`test-of-${process.pid}`, testPath);
