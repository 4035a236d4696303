/** Reads the URLs of instances from the files of 0.8.0 to 1.1.0, which have them apart from their declarations. */

import * as v from "valibot";

/** `index` is the place of the declaration in its list. */
export const savedUrls = v.array(v.object({ index: v.number(), url: v.string() }));
type SavedUrls = v.InferOutput<typeof savedUrls>;

export function withUrls<T>(declarations: readonly T[], urls: SavedUrls = []): T[] {
  const urlAt = new Map(urls.map(({ index, url }) => [index, url]));
  return declarations.map((one, index) => (urlAt.has(index) ? { ...Object(one), url: urlAt.get(index) } : one));
}
