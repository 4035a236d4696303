/**
 * The text for how a script has ended, in Go's words. Agents store it as the reason of a run and send it to callers of
 * every release, so it must not change.
 */

import { goSignalNames } from "../base/go/signals.ts";

/** Returns a text such as "exit status 3" or "signal: killed", or undefined if the script has succeeded. */
export function describeExit(code: number | null, signal: string | null): string | undefined {
  if (signal !== null) return `signal: ${goSignalNames[signal] ?? signal}`;
  return code === 0 ? undefined : `exit status ${code}`;
}
