import { expectCount } from "../../api/arguments.ts";
import { warnOfWrongTypes } from "../../api/wrong-types.ts";
import { SerfError } from "../../base/errors.ts";
import type { Gate } from "../../serf/calls/dispatcher.ts";
import type { ServeOptions } from "./types.ts";

/** Throws INVALID_OPTION. */
export function createGate(options: ServeOptions = {}): Gate | undefined {
  if (typeof options !== "object" || options === null)
    throw new SerfError("INVALID_OPTION", "the options of serve must be an object, as in { concurrency: 32 }");
  warnOfWrongTypes("serve", options);
  const { concurrency = Number.POSITIVE_INFINITY, ...others } = options;
  for (const other in others) throw new SerfError("INVALID_OPTION", `unknown option "${other}". Use concurrency`);
  if (concurrency === Number.POSITIVE_INFINITY) return undefined;
  expectCount("concurrency", concurrency);
  return { free: concurrency, lanes: new Set() };
}
