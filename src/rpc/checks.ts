/** The checks of a node, as JSON between members and in the RPC command `checks`. */

import * as v from "valibot";

/** One health check of a node. */
export interface CheckView {
  readonly name: string;
  /** The service that the check belongs to. Empty for a check of the plugin `check`. */
  readonly service: string;
  /** The instance of the service, if it has an ID of its own. */
  readonly id?: string;
  /** "starting" if the check has no verdict yet. A check with a warning has passed. */
  readonly state: "starting" | "up" | "warning" | "down";
  /** The last result, such as "HTTP 503". While down: the last failure, and the number of passes after it. */
  readonly result: string;
  /** @internal While down: whether the last check has passed. Agents of 1.1.0 neither send nor forward it. */
  readonly isRecovering?: boolean;
  /** The last 4 KiB of the output or HTTP body of a check that has not passed. Absent if `result` says as much. */
  readonly output?: string;
  /** The value of the tag `role` while the check passes, if the check sets that tag. */
  readonly role?: string;
  /** The last change of state, in milliseconds since 1970. 0 while the check is starting. */
  readonly sinceMs: number;
}

/** Returns undefined if the text is not a list of checks. */
export function readChecks(json: string): readonly CheckView[] | undefined {
  const check = v.object({
    name: v.string(),
    service: v.string(),
    id: v.exactOptional(v.string()),
    state: v.picklist(["starting", "up", "warning", "down"]),
    result: v.string(),
    isRecovering: v.exactOptional(v.boolean()),
    output: v.exactOptional(v.string()),
    role: v.exactOptional(v.string()),
    sinceMs: v.pipe(v.number(), v.minValue(0), v.maxValue(8.64e15)),
  });
  const read = v.safeParse(v.pipe(v.string(), v.parseJson(), v.array(check)), json, { abortEarly: true });
  return read.success ? read.output : undefined;
}

/** Removes the command's output or the HTTP body, which can contain secrets. */
export function withoutOutput({ output: _, ...check }: CheckView): CheckView {
  return check;
}
