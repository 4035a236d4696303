/** Fuzzing of the sentences about runs that a member of 1.1.0 sends, or that its dashboard has stored. */

import { utf8Decode, utf8Encode } from "../../src/base/bytes.ts";
import { assert } from "../../src/base/errors.ts";
import { causeOfReleasedReason, factsOfReleasedSummary } from "../../src/platform/released-texts.ts";
import { resultCodes, stepCodes } from "../../src/platform/run-codes.ts";
import type { FuzzTarget } from "./fuzz.ts";

export const releasedRunTargets: Readonly<Record<string, FuzzTarget>> = {
  "released-run-texts": {
    inputBytesMax: 4_096,
    seeds: [
      "failed\ncancelled by claimed:ann@lb-1\n1 ok, 1 failed. The run has missed a, b. The run had 4 targets. Only 2 reported it.",
      "failed\nshop/v2 fails its check: HTTP 500 (output: no)\n1 failed",
      "skipped\nheld\n2 ok. the members have the version, but no member sees http://a/ work: HTTP 502",
    ].map(utf8Encode),
    decode(input) {
      const [status = "", reason = "", summary = ""] = utf8Decode(input).split("\n");
      const { code } = causeOfReleasedReason(status, reason);
      assert([...resultCodes, ...stepCodes].includes(code), "each reason has a known code");
      return factsOfReleasedSummary(summary, `web-1: ${reason}`);
    },
    isRefusal: (facts) => Object.keys((facts as { counts: object }).counts).length === 0,
    resultBytesMax: (bytes) => 1000 + 100 * bytes,
  },
};
