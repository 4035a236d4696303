/**
 * Writes the text for the result of a health check. Members store this text with a deploy's output, and other
 * releases show it. So its wording must not change.
 */

/** A line of a log or a report shows at most this many characters from the end of a check's output. */
const excerptLengthMax = 500;

interface CheckResult {
  readonly result: string;
  readonly output?: string | undefined;
}

/** Returns a result with the end of its output, on one line. */
export function explainResult({ result, output }: CheckResult): string {
  return output === undefined ? result : `${result} (output: ${excerptOf(output)})`;
}

/** Returns the end of a check's output, on one line. */
export function excerptOf(output: string): string {
  const line = output.replace(/\s+/g, " ");
  return line.length > excerptLengthMax ? `…${line.slice(-excerptLengthMax)}` : line;
}

export function describeFailingInstance(key: string, check: CheckResult): string {
  return `${key} fails its check: ${explainResult(check)}`;
}
