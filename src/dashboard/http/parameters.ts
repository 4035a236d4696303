/** Schemas for query parameters, which are text. */

import * as v from "valibot";
import { parseDuration } from "../../base/go/duration.ts";

/** "true" or "false". */
export const flag = v.pipe(
  v.picklist(["true", "false"]),
  v.transform((text) => text === "true"),
);

/** Returns `flag` with a description. OpenAPI ignores all steps after the transformation, so the order matters. */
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

const pairList = v.pipe(
  v.array(v.pipe(v.string(), v.regex(/^[^=]+=/, "use the form key=value"))),
  v.description("`key=expression`, such as `role=^web$`"),
  v.transform((texts) => texts.map((text) => text.split(/=(.*)/s).slice(0, 2) as [string, string])),
);

/** Parses a repeated parameter such as "role=web" into an object. */
export const pairs = v.pipe(
  ...pairList.pipe,
  v.transform((list) => Object.fromEntries(list)),
);

/** Like `pairs`, but each key has the list of all its values. */
export const pairLists = v.pipe(
  ...pairList.pipe,
  v.transform((list) => {
    const lists = new Map<string, string[]>(list.map(([key]) => [key, []]));
    for (const [key, value] of list) lists.get(key)!.push(value);
    return Object.fromEntries(lists);
  }),
);

/** The parameter `follow` of the routes that stream. */
export const follow = v.optional(describedFlag("`false` ends the answer instead of waiting"));

export const wholeNumber = v.pipe(
  v.string(),
  v.regex(/^\d{1,15}$/, "use a whole number"),
  v.description("a number"),
  v.transform(Number),
);

/** Parses an ISO time to milliseconds since 1970. An unencoded "+" of a time zone arrives as a space. */
export const time = v.pipe(
  v.string(),
  v.regex(/^\d{4}-\d\d-\d\dT[\d:.]+(Z|[-+ ]\d\d:\d\d)$/, "use a time such as 2026-01-31T03:00Z"),
  v.description("a time, such as `2026-01-31T03:00Z`"),
  v.transform((text) => Date.parse(text.replace(" ", "+"))),
  v.check((timeMs) => !Number.isNaN(timeMs), "use a time that exists"),
);
