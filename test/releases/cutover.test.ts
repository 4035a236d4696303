/** A start-first deploy whose agent is upgraded or rolled back while the script runs. */

import { expect, test } from "vitest";
import { useSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";
import { isAtLeast, root as today } from "./builds.ts";
import { Machine } from "./machine.ts";

const { RELEASE_VERSION: version, RELEASE_FOLDER: release = "" } = process.env;
const sandbox = useSandbox();

test.runIf(isAtLeast(version, "0.6.0")).each([
  ["an upgrade", release, today],
  ["a rollback", today, release],
])("the script of a deploy cuts over after %s of its agent", async (_, before, after) => {
  const machine = await Machine.create("web", sandbox);
  const serf = `"${process.execPath}" "${before}/dist/serf.cjs"`;
  const script = `set -e; cd ${machine.pathOf("")}
    ${serf} register '{"name": "shop", "port": 80, "check": {"command": "true"}}'
    echo $SERF_RUN_ID >id; while [ -e id ] && [ ! -e go ]; do sleep 0.1; done
    ${serf} cutover`;
  const handler = JSON.stringify({ events: "run:deploy", script, start_first: ["shop"] });
  const flags = [`-data-dir=${machine.pathOf("data")}`, `-event-handler=${handler}`];
  await machine.start(before, flags);
  void machine.attempt(before, "deploy", "-node=web", "shop", "1");
  await waitFor(() => machine.linesOf("id").length > 0, { what: "the script", witnesses: [machine] });
  await machine.stop("SIGTERM");
  await machine.start(after, flags);
  machine.write("go", "");
  const result = () => machine.ask("run", `-result=${machine.linesOf("id")[0]}`);
  await waitFor(async () => expect(await result()).toContain("1 ok"), { what: "the result", witnesses: [machine] });
});
