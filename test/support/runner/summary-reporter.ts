import type { Reporter, TestModule, TestRunEndReason } from "vitest/node";
import { missingPeers } from "../peers/peers.ts";

/** Prints the last lines of a run: skipped tests and what they need, and the counts. */
export class SummaryReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], errors: readonly unknown[], reason: TestRunEndReason): void {
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    const groups = modules.flatMap((module) => [module, ...module.children.allSuites()]);
    const having = (state: string) => tests.filter((test) => test.result().state === state);
    const skipped = having("skipped");
    const failed = having("failed").length + errors.length + groups.flatMap((group) => group.errors()).length;
    const counts = `${having("passed").length} passed, ${failed} failed, ${skipped.length} skipped`;
    const lines = [
      ...modules.flatMap((module) => describeSkipped(module)),
      ...(skipped.length > 0 ? describeNeeds() : []),
      reason === "interrupted" ? `interrupted after ${counts}` : counts,
    ];
    console.log(modules.length === 0 ? "no test has run" : lines.join("\n"));
  }
}

function describeSkipped(module: TestModule): string[] {
  const [first, ...more] = module.children.allTests("skipped");
  if (first === undefined) return [];
  return [
    `skipped: ${module.relativeModuleId} > ${first.fullName}${more.length > 0 ? ` (and ${more.length} more)` : ""}`,
  ];
}

function describeNeeds(): string[] {
  const missing = missingPeers().join(", ");
  return [
    ...(process.getuid?.() === 0 ? [] : ["Tests with networks of hosts, mounts or containers need root."]),
    ...(missing === ""
      ? []
      : [`Missing programs: ${missing}. To install them on Debian: sudo scripts/install-peers.sh`]),
  ];
}
