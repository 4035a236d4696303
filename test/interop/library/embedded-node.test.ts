/** What a node in a program does to the process around it: nothing that the program did not ask for. */

import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";
import { bundlePrograms } from "../../support/system/bundle-programs.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const source = fileURLToPath(new URL("../../fixtures/programs/embedded-node.ts", import.meta.url));
const sandbox = useSandbox();
let program = "";
beforeAll(async () => {
  [program = ""] = await bundlePrograms([source], await sandbox.folder());
});

function run(...args: string[]): RunningProcess {
  return new RunningProcess(process.execPath, [program, ...args], {
    title: `node ${args.join(" ")}`,
  });
}

describe.concurrent("a process with an embedded node", () => {
  test("a process with an unreferenced node prints nothing, and exits when its own work is done", async () => {
    const running = run("unref");
    expect(await running.exited).toBe(0);
    expect(running.output).toBe("");
  });

  test("a process with an unreferenced node stays alive until a pending leave or query ends", async () => {
    const [leaving, asking] = [run("unref", "leave"), run("unref", "query")];
    expect([await leaving.exited, leaving.output]).toEqual([0, ""]);
    expect([await asking.exited, asking.output]).toEqual([7, ""]);
  });

  test("an embedded node keeps its process alive, and does not handle SIGTERM", async () => {
    const running = run("say");
    await waitFor(() => running.stdout === "still here\n", { what: "the process to stay", witnesses: [running] });
    running.signal("SIGTERM");
    expect(await running.exited).toBe("SIGTERM");
    expect(running.output).toBe("still here\n");
  });
});
