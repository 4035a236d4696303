/** A start-first deploy whose agent is upgraded while the script runs. */

import { expect, test } from "vitest";
import { useSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";
import { root as today } from "./builds.ts";
import { Machine } from "./machine.ts";

const { RELEASE_FOLDER: release = "" } = process.env;
const sandbox = useSandbox();

test("the script of a deploy cuts over after an upgrade of its agent", async () => {
  const machine = await Machine.create("web", sandbox);
  const serf = `"${process.execPath}" "${release}/dist/serf.cjs"`;
  const script = `set -e; cd ${machine.pathOf("")}
    ${serf} register '{"name": "shop", "port": 80, "check": {"command": "true"}}'
    echo $SERF_RUN_ID >id; while [ -e id ] && [ ! -e go ]; do sleep 0.1; done
    ${serf} cutover`;
  const handler = JSON.stringify({ events: "run:deploy", script, start_first: ["shop"] });
  const flags = [`-data-dir=${machine.pathOf("data")}`, `-event-handler=${handler}`];
  await machine.start(release, flags);
  void machine.attempt(release, "deploy", "-node=web", "shop", "1");
  await waitFor(() => machine.linesOf("id").length > 0, { what: "the script", witnesses: [machine] });
  await machine.stop("SIGTERM");
  await machine.start(today, flags);
  machine.write("go", "");
  const result = () => machine.ask("run", `-result=${machine.linesOf("id")[0]}`);
  await waitFor(async () => expect(await result()).toContain("1 ok"), { what: "the result", witnesses: [machine] });
});
