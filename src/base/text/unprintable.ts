const shortEscapes: Readonly<Record<string, string>> = {
  "\x07": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
};

/**
 * Escapes unprintable characters like Go's `%q`. Peers choose the names that appear in the log. Without escapes, a name
 * could forge log lines with line feeds, or send control sequences to the operator's terminal.
 */
export function escapeUnprintable(text: string): string {
  if (isPrintableAscii(text)) return text;
  return text.replace(/[^ \p{L}\p{M}\p{N}\p{P}\p{S}]/gu, escapeCharacter);
}

/** A fast path for most lines. The regular expression above covers all of Unicode and is slow on its first use. */
function isPrintableAscii(text: string): boolean {
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x20 || unit > 0x7e) return false;
  }
  return true;
}

/** Formats "\xNN", which Go uses for characters below 128 and for bytes that are not UTF-8. */
function hexEscape(byte: number): string {
  return `\\x${byte.toString(16).padStart(2, "0")}`;
}

function escapeCharacter(character: string): string {
  const short = shortEscapes[character];
  if (short !== undefined) return short;
  const code = character.codePointAt(0)!;
  if (code < 0x80) return hexEscape(code);
  // A byte that is not UTF-8, in the form that `utf8Decode` returns.
  if (code >= 0xdc80 && code <= 0xdcff) return hexEscape(code & 0xff);
  return code > 0xffff ? `\\U${code.toString(16).padStart(8, "0")}` : `\\u${code.toString(16).padStart(4, "0")}`;
}
