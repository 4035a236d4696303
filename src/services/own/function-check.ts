/** Runs a health check that the embedding program supplies as a JavaScript function. */

import { identifyError } from "../../base/errors.ts";
import { formatDuration } from "../../base/go/duration.ts";
import type { Timers } from "../../base/host.ts";
import { resolveOptions } from "../../base/options/options.ts";
import { checkFields } from "../../checks/options.ts";
import type { ProbeResult } from "../../checks/probes.ts";
import { toInstanceCheck } from "./declaration.ts";

export const functionCheckOptions = toInstanceCheck(resolveOptions(checkFields, {}), {});

/**
 * Never rejects. All members can read the result, and the message of an error can contain a password. So the result has
 * only the error's code or name, and `logError` gets the error.
 */
export function probeFunction(
  check: () => unknown,
  timers: Timers,
  logError: (error: unknown) => void,
): Promise<ProbeResult> {
  const { timeoutMs } = functionCheckOptions;
  return new Promise((resolve) => {
    const fail = (text: string) => resolve({ level: "failed", text });
    const timer = timers.after(timeoutMs, () => fail(`no result within ${formatDuration(timeoutMs)}`));
    void Promise.resolve()
      .then(check)
      .then((result) => {
        // Recognizes a fetch Response by its string tag, because `instanceof Response` would load Node's HTTP client.
        const { ok, status, [Symbol.toStringTag]: type } = Object(result);
        if (type === "Response" && !ok) fail(`HTTP ${status}`);
        else if (result === false) fail("the check returned false");
        else resolve({ level: "passed", text: "passed" });
      })
      .catch((error: unknown) => {
        fail(`the check threw ${identifyError(error)}`);
        logError(error);
      })
      .finally(() => timer.cancel());
  });
}
