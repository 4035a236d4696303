/** Quotes strings in log lines as Go's `%#v` does, because users search for these lines. */

import { utf8Decode } from "../bytes.ts";
import { escapeUnprintable } from "../text/unprintable.ts";

/** Returns the bytes as a quoted string. Bytes that are not UTF-8 become `\xNN`. Unprintable characters are escaped. */
export function goQuote(bytes: Uint8Array): string {
  return `"${escapeUnprintable(utf8Decode(bytes).replace(/["\\]/g, "\\$&"))}"`;
}
