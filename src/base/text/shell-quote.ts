/** Matches control characters (except line feed and tab), text direction controls, and Unicode's line separators. */
export const disturbing = /[^\P{Cc}\n\t]|[\p{Bidi_Control}\u2028\u2029]/gu;

/** Quotes a word for a POSIX shell, unless it has only characters that the shell leaves unchanged. */
export function shellQuote(word: string): string {
  return /^[\w.,:/=@%+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''").replace(disturbing, spell)}'`;
}

/**
 * Replaces a character inside single quotes by a `printf` of its bytes in octal. A terminal would act on a pasted
 * control character, even between quotes.
 */
function spell(character: string): string {
  const bytes = Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8)}`);
  return `'"$(printf '${bytes.join("")}')"'`;
}
