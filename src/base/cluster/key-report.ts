import { SerfError } from "../errors.ts";

/** The operations on the encryption keys of a cluster, with the names of their queries and RPC commands. */
export const keyCommands = {
  install: "install-key",
  use: "use-key",
  remove: "remove-key",
  list: "list-keys",
} as const;

/** An operation on a cluster's encryption keys. To rotate keys, install the new key, use it, and remove the old key. */
export type KeyOperation = keyof typeof keyCommands;

/**
 * The message in the successful answer of a node that has changed its keys only in memory. Other nodes recognize that
 * case by this exact text.
 */
export const unsavedMessage = "key change not saved: a restart undoes it";

/** The result of a key operation. */
export interface KeyReport {
  /** The number of members that should answer: those that are alive. */
  readonly nodeCount: number;
  readonly responseCount: number;
  readonly errorCount: number;
  /** Messages by node name. A node has a message if it failed or did not answer. */
  readonly messages: ReadonlyMap<string, string>;
  /** The nodes that could not save the change, so a restart undoes it. Absent if none. Only serf-ts reports this. */
  readonly unsaved?: readonly string[];
  /** Only for `list`: the number of nodes that have each key. Keys are in base64. */
  readonly keys: ReadonlyMap<string, number>;
  /** Only for `list`: how many nodes encrypt with each key. HashiCorp Serf's agents do not report this over RPC. */
  readonly primaryKeys: ReadonlyMap<string, number>;
  /**
   * Undefined if every node answered and succeeded. Otherwise HashiCorp Serf's message, such as "1/3 nodes reported
   * failure".
   */
  readonly problem: string | undefined;
}

/** Thrown with the code KEYS_FAILED if a key operation fails on any member. `report` has the reasons by node. */
export class KeysError extends SerfError {
  readonly report: KeyReport;

  constructor(problem: string, report: KeyReport) {
    super("KEYS_FAILED", problem);
    this.name = "KeysError";
    this.report = report;
  }
}

/** Moves the nodes with `unsavedMessage` from `messages` to `unsaved`, because they have not failed. */
export function separateUnsaved(report: KeyReport): KeyReport {
  const all = [...report.messages];
  const unsaved = all.flatMap(([name, message]) => (message === unsavedMessage ? [name] : [])).sort();
  if (unsaved.length === 0) return report;
  return { ...report, unsaved, messages: new Map(all.filter(([, message]) => message !== unsavedMessage)) };
}

/** Returns the report, or throws a KeysError if it contains a problem. */
export function expectKeysDone(report: KeyReport): KeyReport {
  if (report.problem !== undefined) throw new KeysError(report.problem, report);
  return report;
}
