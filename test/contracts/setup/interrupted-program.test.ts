/** How a set-up command ends after Ctrl-C, or when a real program of one of its steps fails. */

import { expect, onTestFinished, test, vi } from "vitest";
import { onThisMachine } from "../../../src/cli/setup/real-server.ts";
import { runOrFail } from "../../../src/cli/setup/server.ts";

/** Runs `script` as the command's only step. Resolves to the exit code, and to the lines printed until the exit. */
function runStep(
  script: string,
  onInterrupt = (_interrupt: () => void) => {},
): Promise<{ exitCode: unknown; lines: string[] }> {
  const lines: string[] = [];
  const terminal = { environment: process.env, printError: (line: string) => lines.push(line), onInterrupt };
  const { server, progress } = onThisMachine({} as never, terminal as never);
  const work = async () => {
    progress.noteChange("wrote a file");
    await runOrFail(server, ["sh", "-c", script]);
  };
  return new Promise((resolve, reject) => {
    const end = (exitCode: unknown) => resolve({ exitCode, lines: [...lines] });
    const exit = vi.spyOn(process, "exit").mockImplementation(end as never);
    onTestFinished(() => exit.mockRestore());
    progress.follow(work).then(end, reject);
  });
}

const interruption = {
  exitCode: 130,
  lines: ["Interrupted.", "Changed so far:", "  - wrote a file", "Repeat the command to finish."],
};

test("Ctrl-C interrupts the command while a step is running, and lists the changes", async () => {
  expect(await runStep("exit 0", queueMicrotask)).toEqual(interruption);
});

test("Ctrl-C that ends a program interrupts the command, even before the command's own signal arrives", async () => {
  expect(await runStep("kill -INT $$")).toEqual(interruption);
});

test.each(["exit 1", "kill -KILL $$"])("a program that ends with `%s` fails the command", async (script) => {
  const { exitCode, lines } = await runStep(script);
  expect(exitCode).toBe(1);
  expect(lines[0]).toContain('Error: "sh -c" failed');
});

test("a hang-up ends the command only after work that must not be interrupted", async () => {
  let hangUp = () => {};
  const lines: string[] = [];
  const terminal = {
    environment: {},
    printError: (line) => lines.push(line),
    onInterrupt() {},
    onTerminate: (one) => (hangUp = one),
  };
  const { progress } = onThisMachine({} as never, terminal as never);
  vi.spyOn(process, "exit").mockImplementation((() => lines.push("exit")) as never);
  const work = async () => {
    hangUp();
    lines.push("started the site");
  };
  await progress.follow(() => progress.withoutInterruption(work));
  expect([lines[0], lines[1], lines.at(-1)]).toEqual(["started the site", "Interrupted.", "exit"]);
});
