import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { useSandbox } from "../support/sandbox.ts";

const sandbox = useSandbox();
const guide = readFileSync(join(import.meta.dirname, "../../docs/guides/DEPLOY.md"), "utf8");
const [script] = /^#!\/bin\/sh\n[^`]+/m.exec(guide)!;

test.runIf(process.platform === "linux").each([
  [undefined, "VERSION=2\n"],
  ["PASSWORD=x\nVERSION=1\n", "PASSWORD=x\nVERSION=2\n"],
  ["VERSION=1\r\nDB_VERSION=9\r\nPASSWORD=x", "DB_VERSION=9\r\nPASSWORD=x\nVERSION=2\n"],
])("the script in the guide to deploys changes only the version in the variables %j", async (before, after) => {
  const folder = await sandbox.folder();
  if (before) writeFileSync(join(folder, ".env"), before);
  const seenByCompose = execFileSync("sh", ["-c", `docker() { cat .env; }\n${script.replace("/srv/", "")}`], {
    env: { ...process.env, SERF_RUN_SERVICE: folder },
    input: "2\n",
    encoding: "utf8",
  });
  expect(seenByCompose).toBe(after);
});
