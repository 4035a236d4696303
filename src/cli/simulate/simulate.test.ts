import { expect, test } from "vitest";
import { runCommandLine } from "../command-line.ts";
// Load the simulator in advance. The command imports it on demand, which would count against a test's time limit.
import "./simulate.ts";

test.each([
  [["-nodes=1"], "an integer from 2 to 2000"],
  [["-loss=100%"], "0% to 99.9%"],
  [["-nodes=3", "-kill=3"], "at most 2 of 3 nodes can be killed"],
  [["-set=suspicionMul=3"], 'Unknown setting "suspicionMul". Did you mean "suspicionMult"?'],
  [["-set=colour=3"], 'Unknown setting "colour". Use one of these: label, '],
  [["-versus=-seed 3"], "-seed applies to both settings"],
  [["-nodes=2", "-versus=-set colour=3"], 'Unknown setting "colour"'],
  [["-set=suspicionMult=0"], "must be an integer from 1 to 100"],
  [["-scenario=/nonexistent/scenario.json"], "Cannot read /nonexistent/scenario.json: no such file"],
])("serf simulate rejects the flags %j with an explanation", async (flags, problem) => {
  const errors: string[] = [];
  const code = await runCommandLine(["simulate", ...flags], {
    environment: {},
    print: () => undefined,
    printError: (line) => void errors.push(line),
    flushed: () => Promise.resolve(),
    onInterrupt: () => undefined,
  });
  expect([code, errors.join("\n")]).toEqual([1, expect.stringContaining(problem)]);
  expect(errors.join("\n")).not.toContain("Error simulating");
});
