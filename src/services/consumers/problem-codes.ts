/**
 * A consumer reports its problem only as English text. Released agents send and match these words, so they must not
 * change. Other code decides by a `ProblemCode`.
 */

export const problemTexts = {
  disabled: "the plugin is disabled",
  stopping: "the plugin is stopping",
  /** Follows the name of the plugin instance. */
  notRunning: "is not running",
  failed: "the plugin has failed",
  /** Precedes the paths of HAProxy's sockets. */
  noSocket: "the plugin cannot use",
} as const;

/** "plugin-off": the plugin starts or stops. */
export type ProblemCode = "plugin-off" | "plugin-disabled" | "plugin-failed" | "no-socket";

export function codeOfProblem(problem: string): ProblemCode | undefined {
  const { disabled, failed, noSocket, notRunning, stopping } = problemTexts;
  if (problem.startsWith(failed)) return "plugin-failed";
  if (problem.startsWith(noSocket)) return "no-socket";
  if (problem.includes(disabled)) return "plugin-disabled";
  return [stopping, ` ${notRunning}: `].some((text) => problem.includes(text)) ? "plugin-off" : undefined;
}
