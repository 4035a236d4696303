/** The recipe examples/recipes/opentelemetry.ts in processes that share nothing but the network. */

import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { createSerf } from "../../../src/index.ts";
import { loopback } from "../../support/network/loopback.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { bundlePrograms } from "../../support/system/bundle-programs.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();

test("one trace spans three programs", async () => {
  const source = fileURLToPath(new URL("../../fixtures/programs/traced-service.ts", import.meta.url));
  const [program = ""] = await bundlePrograms([source], await sandbox.folder());
  const seed = await createSerf({ nodeName: "seed", bind: `${loopback}:0` });
  onTestFinished(() => seed.shutdown());
  const start = (name: string, ...next: string[]) => {
    const args = [program, name, `${loopback}:0`, `${loopback}:${seed.localMember.port}`, ...next];
    const running = new RunningProcess(process.execPath, args, { title: name });
    onTestFinished(() => running.signal("SIGKILL"));
    return running;
  };
  const programs = [start("users"), start("shop", "users"), start("web", "shop")];

  // A span ends before its parent.
  const lines = () => programs.flatMap(({ stdout }) => stdout.split("\n").slice(0, -1));
  await waitFor(() => lines().length === 4, { what: "four spans", witnesses: programs });
  const spans = lines().map((line) => JSON.parse(line));
  expect(new Set(spans.map(({ traceId }) => traceId)).size).toBe(1);
  expect(spans.map(({ parentId }) => parentId)).toEqual([...spans.slice(1).map(({ spanId }) => spanId), undefined]);
});
