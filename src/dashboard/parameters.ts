/** Schemas for query parameters, which are text. */

import * as v from "valibot";
import { parseDuration } from "../base/duration.ts";

/** "true" or "false". */
export const flag = v.pipe(
  v.picklist(["true", "false"]),
  v.transform((text) => text === "true"),
);

/** A flag with its meaning. The description of the API sees only what stands before a transformation. */
export function describedFlag(meaning: string) {
  return v.pipe(flag.pipe[0], v.description(meaning), flag.pipe[1]);
}

/** "500ms", "5s" or "1m30s", in milliseconds. */
export const duration = v.pipe(
  v.string(),
  v.regex(/^(\d+(\.\d+)?(ms|s|m|h))+$/, "use a duration such as 500ms or 5s"),
  v.description("a duration, such as `500ms` or `5s`"),
  v.transform((text) => {
    const read = parseDuration(text);
    return "value" in read ? read.value : Number.POSITIVE_INFINITY;
  }),
);

/** "role=web", several times, as an object. */
export const pairs = v.pipe(
  v.array(v.pipe(v.string(), v.regex(/^[^=]+=/, "use the form key=value"))),
  v.description("`key=expression`, such as `role=^web$`"),
  v.transform((texts) => Object.fromEntries(texts.map((text) => text.split(/=(.*)/s).slice(0, 2) as [string, string]))),
);

/** For streams. */
export const follow = v.optional(describedFlag("`false` ends the answer instead of waiting"));
