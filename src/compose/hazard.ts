/** Decides what happens if a deploy would run the wrong code, or leave data behind. */

import type { Project } from "./project.ts";

/**
 * Fails the deploy with `hazard`, a message that names the way out. A rollback only warns, because it must work in an
 * emergency. A restart fails like a deploy, because it applies edits of the project too. But `isOld` marks a hazard
 * that the running containers already have, or that only concerns new code. A restart does not make that any worse.
 */
export function refuseHazard({ deployStatus, script }: Project, hazard: string, { isOld = false } = {}): void {
  if (!deployStatus.isRollback && !(deployStatus.isRestart && isOld)) throw new Error(hazard);
  script.say(`Warning: ${hazard}.`);
}
