/** Names the program of a command line. The rest of the line stays private, because it can have a password. */

/** Matches one word of a command line, bare or quoted, in which the shell expands nothing. */
const word = String.raw`([\p{L}\p{N}_./+@][\p{L}\p{N}_./+@-]*|'[^']+'|"[^"$\x60\\]+")(?=[\s;|&]|$)`;
/**
 * Captures the executable and its first argument. Variable assignments and `exec` before the executable are skipped.
 */
const firstWords = new RegExp(
  String.raw`^\s*(?:(?!PATH=)\w+=[\w./:,@+-]*\s+)*(?:exec\s+)?${word}(?:[ \t]+${word})?`,
  "u",
);
const interpreter = /(^|\/)(sh|bash|node|perl|ruby|python[\d.]*)$/;

/**
 * Returns the first executable of a command line, and its script if the executable is an interpreter. Returns nothing
 * if only running the line would reveal the executable.
 */
export function findCommandFiles(line: string): readonly string[] {
  const [, ...words] = firstWords.exec(line) ?? [];
  const files = words.flatMap((found) => found?.replace(/^["']|["']$/g, "") ?? []);
  return files.slice(0, interpreter.test(files[0] ?? "") ? 2 : 1);
}

/** Returns what everyone may see of a command line, such as "psql" for "PGPASSWORD=hush psql -c 'select 1'". */
export function programName(line: string): string {
  return findCommandFiles(line).join(" ") || "a shell command";
}
