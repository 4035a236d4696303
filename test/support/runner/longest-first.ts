import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Files that take one to four minutes. If one of them starts late, all others wait for it at the end. */
const longest = [
  "swarm",
  "production-guide",
  "differential",
  "plugins",
  "container-image",
  "network-faults",
  "launcher",
  "runnable-pages",
  "rolling-upgrade",
  "clusters-meet",
  "keys-while-down",
];

/** Starts the longest test files first. Vitest only knows which these are after a first run on the same machine. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isLong = ({ moduleId }: TestSpecification) => longest.some((name) => moduleId.endsWith(`/${name}.test.ts`));
    const sorted = await super.sort(files);
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))];
  }
}
