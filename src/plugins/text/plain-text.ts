/** Makes tags and names of members safe for the configuration of other programs. */

/**
 * Replaces control characters by `_`, so that a tag cannot add a line. Quotes and comment signs stay, and keep their
 * meaning for the other program.
 */
export function oneLine(text: string): string {
  return text.replace(/[\p{Cc}\u2028\u2029]/gu, "_");
}

/**
 * Returns a valid word for any configuration. Characters other than ASCII letters, digits and `. _ : -` become `_`, so
 * different texts can become the same word. The result is never empty.
 */
export function plainWord(text: string): string {
  return text === "" ? "_" : text.replace(/[^A-Za-z0-9._:-]/gu, "_");
}
