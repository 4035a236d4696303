/** Parses the text of a Compose project's `.env`. The text is the file decoded as latin1. Pure. */

/** Compose files have this variable in `ports`, so that the same file works on each machine. `.env` has its value. */
export const hostAddressVariable = "SERF_HOST_ADDRESS";

/**
 * Matches one assignment in `.env`. Group 1 is the text before the value, and group 2 is the variable's name. A quoted
 * value can span several lines. An unquoted value ends before a comment.
 */
export const assignment =
  /^((?:\xef\xbb\xbf)?[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:])(?:[ \t]*"(?:\\[\s\S]|[^"\\])*"|[ \t]*'(?:\\[\s\S]|[^'\\])*')?(?:(?! #).)*/gm;

/** Returns the value of a variable that is one word, without its quotes. Undefined if `.env` lacks the variable. */
export function valueIn(text: string, variable: string): string | undefined {
  const [whole, start = ""] = [...text.matchAll(assignment)].findLast(([, , name]) => name === variable) ?? [];
  return whole?.slice(start.length).replace(/["'\s]/g, "");
}

/** Returns the files that COMPOSE_FILE lists. */
export function composeFilesIn(text: string): string[] {
  const separator = valueIn(text, "COMPOSE_PATH_SEPARATOR") || ":";
  return (valueIn(text, "COMPOSE_FILE") ?? "").split(separator).filter(Boolean);
}
