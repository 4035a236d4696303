import { createHash, randomInt } from "node:crypto";
import { relative } from "node:path";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/**
 * Runs the files in a random order, which shows if one of them depends on the state that another has left. Vitest's own
 * shuffle mixes the projects, and only consecutive files of the same project share a process.
 */
export class ShuffledFiles extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { root, sequence } = this.ctx.config;
    const seed = sequence.seed ?? (process.env["SERF_TS_SEED"] || randomInt(2 ** 31));
    this.ctx.logger.log(`The files are shuffled. To repeat their order, set SERF_TS_SEED=${seed}`);
    // With a hash, any two files keep their order if others are left out.
    const placeOf = ({ project, moduleId }: TestSpecification) => {
      const hash = createHash("sha256").update(`${seed} ${relative(root, moduleId)}`);
      return `${project.name} ${hash.digest("hex")}`;
    };
    return files.toSorted((one, other) => placeOf(one).localeCompare(placeOf(other)));
  }
}
