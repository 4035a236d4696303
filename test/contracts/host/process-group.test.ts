/** Process groups on a system without Linux's list of processes, such as macOS. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { expect, test, vi } from "vitest";
import { terminateIgnoring } from "../../../src/host/processes/process-group.ts";
import * as processes from "../../../src/host/processes/processes.ts";

test.each([
  ["SIGINT", "SIGTERM"],
  ["SIGQUIT", "SIGTERM"],
  ["SIGTERM", "nothing"],
] as const)("after %s, the rest of a group gets %s", async (sent, expected) => {
  vi.spyOn(processes, "listProcesses").mockReturnValue([]);
  const script = "trap 'echo SIGTERM; exit' TERM; echo up >&2; read line; echo nothing";
  const child = spawn("sh", ["-c", script], { detached: true });
  await once(child.stderr, "data");
  terminateIgnoring(child, sent);
  child.stdin.end();
  expect(await text(child.stdout)).toBe(`${expected}\n`);
});
