import { RE2JS } from "re2js";
import { messageOf } from "../../base/errors.ts";

type Tags = Readonly<Record<string, string>>;

/**
 * Returns a function that tests tags, or the mistake in the patterns. As in `serf members -tag`, patterns are RE2 and
 * match the whole value, and a missing tag counts as "".
 */
export function compileTags(
  wanted: Tags,
): { readonly matches: (tags: Tags) => boolean } | { readonly problem: string } {
  try {
    const patterns = Object.entries(wanted).map(([tag, pattern]) => ({ tag, pattern: RE2JS.compile(`^${pattern}$`) }));
    return {
      matches: (tags) => patterns.every(({ tag, pattern }) => pattern.test(Object.hasOwn(tags, tag) ? tags[tag]! : "")),
    };
  } catch (error) {
    return { problem: `tags: ${messageOf(error)}` };
  }
}
