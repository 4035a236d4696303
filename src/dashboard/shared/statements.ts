/** The phrases for what has happened to instances or to a member, such as "was added". */

import type { ServiceHealth } from "../../base/cluster/service-instance.ts";
import { kindOfReleasedStatement } from "../../platform/released-texts.ts";

/** The kinds of change that the page shows in a special way. */
export const changeKinds = [
  "added",
  "removed",
  "up",
  "maintenance-began",
  "maintenance-ended",
  "behind",
  "other",
] as const;
export type ChangeKind = (typeof changeKinds)[number];

/** A change, with its text for a subject in the singular. */
export interface Phrase {
  readonly kind: ChangeKind;
  readonly text: string;
}

/** A phrase such as "is down" about the named services, or about the member itself if `services` is empty. */
export interface Statement extends Phrase {
  readonly services: readonly string[];
}

/** A statement as the history stores it. */
export interface StoredStatement extends Omit<Statement, "kind"> {
  /** Absent in the records of 1.1.0. */
  readonly kind?: ChangeKind;
  /** The version of the instance, if the statement is about a single one. */
  readonly version?: string;
}

export const addedPhrase: Phrase = { kind: "added", text: "was added" };
export const removedPhrase: Phrase = { kind: "removed", text: "was removed" };

/** `reason` is undefined if the maintenance has ended. */
export function phraseMaintenance(reason: string | undefined): Phrase {
  if (reason === undefined) return { kind: "maintenance-ended", text: "is out of maintenance" };
  return { kind: "maintenance-began", text: `is in maintenance${reason && `: ${reason}`}` };
}

/** `newPort` is given if the instance has also moved to another port. */
export function phraseHealth(health: ServiceHealth, newPort?: number): Phrase {
  const text = `is ${health}${newPort === undefined ? "" : ` at port ${newPort}`}`;
  return { kind: health === "up" ? "up" : "other", text };
}

/** Returns the statement about these services, in the plural if there are several. Returns none if there are none. */
export function stateAbout(services: readonly string[], { kind, text }: Phrase): Statement[] {
  return services.length === 0 ? [] : [{ kind, services, text: services.length === 1 ? text : toPlural(text) }];
}

export function readStoredStatement({ kind, services, text }: StoredStatement): Statement {
  return { kind: kind ?? kindOfReleasedStatement(text), services, text };
}

function toPlural(text: string): string {
  return text.replace(/^is/, "are").replace(/^was/, "were");
}
