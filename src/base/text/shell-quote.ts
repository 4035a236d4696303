/** Control and direction characters, except line feed and tab. */
export const disturbing = /[^\P{Cc}\n\t]|[\p{Bidi_Control}\u2028\u2029]/gu;

/** Quotes for a POSIX shell what it would change. */
export function shellQuote(word: string): string {
  return /^[\w.,:/=@%+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''").replace(disturbing, spell)}'`;
}

/** A terminal would obey a pasted control character, also between quotes. */
function spell(character: string): string {
  const bytes = Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8)}`);
  return `'"$(printf '${bytes.join("")}')"'`;
}
