import { writeFileSync } from "node:fs";
import type { Reporter, TestModule } from "vitest/node";
import type { TestResult } from "./verdict.ts";

interface Failure {
  readonly message?: string;
  readonly diff?: string;
}

/** Prints a line for each file, and writes all results into `results.json`. Errors outside of tests count as failed. */
export class ResultsReporter implements Reporter {
  onTestModuleEnd(module: TestModule): void {
    const failed = resultsOf(module).filter(({ state }) => state === "failed").length;
    const outcome = failed > 0 ? `${failed} failed` : module.state();
    console.log(`  ${module.relativeModuleId}: ${outcome} (${Math.round(module.diagnostic().duration / 1000)} s)`);
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly Failure[]): void {
    const unhandled = errors.map((error) => toResult("", "an unhandled error", "failed", [error]));
    writeFileSync("results.json", JSON.stringify([...modules.flatMap(resultsOf), ...unhandled]));
  }
}

function resultsOf(module: TestModule): TestResult[] {
  const file = module.relativeModuleId;
  const tests = [...module.children.allTests()].map((test) => {
    const { state, errors = [] } = test.result();
    return toResult(file, `${file} > ${test.fullName}`, state === "pending" ? "failed" : state, errors);
  });
  const errors = [module, ...module.children.allSuites()].flatMap((group) => group.errors());
  return errors.length === 0 ? tests : [...tests, toResult(file, file, "failed", errors)];
}

function toResult(file: string, name: string, state: TestResult["state"], errors: readonly Failure[]): TestResult {
  const texts = errors.map(({ message = "", diff = "" }) => `${message}\n${diff}`.trim());
  return { file, name, state, message: [...new Set(texts)].join("\n") };
}
