/** The script `deploy/ci/deploy-from-ci`, with a `serf` that lists two machines. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const serf = `#!/bin/sh
[ "$1" != services ] || printf 'web  %s  10.0.0.1:80  up  version=1.2\\n' a b
`;
const allServing = "All machines that serve web have version 1.2.";

test.skipIf(process.platform === "win32").each([
  ["", 0, allServing],
  ["-health-timeout 3m", 0, allServing],
  ["1", 0, allServing],
  ["3", 0, "Only 2 of 3 machines serve web."],
  ["3 -timeout 3m", 0, allServing],
  ["-sign key", 1, "A signed deploy needs the number of machines"],
  ["1 -sign key", 0, "2 machines have web 1.2, but this key expects only 1."],
  ["2 -sign key", 0, "2 of 2 machines have web 1.2."],
  ["3 --sign=key", 1, "Only 2 of 3 machines have web 1.2."],
  ["3 -tag role=web", 1, "Only 2 of 3 machines have web 1.2."],
  ["3 -node=web-.*", 1, "Only 2 of 3 machines have web 1.2."],
])("a key with the arguments %j exits with %i, and prints %j", async (text, code, wanted) => {
  const folder = await sandbox.folder();
  writeFileSync(`${folder}/serf`, serf, { mode: 0o755 });
  const env = { PATH: `${folder}:${process.env["PATH"]}`, SSH_ORIGINAL_COMMAND: "1.2" };
  const args = text.split(" ").filter(Boolean);
  const { status, stderr, stdout } = spawnSync("sh", ["deploy/ci/deploy-from-ci", "web", ...args], { env });
  expect([status, `${stdout}${stderr}`]).toEqual([code, expect.stringContaining(wanted)]);
});
