/**
 * Returns whether the pattern matches the whole text. `*` matches any text, and `?` any single character. The text
 * comes from other members, so matching must not take exponential time. It takes O(pattern length * text length).
 */
export function fitsGlob(pattern: string, text: string): boolean {
  let at = 0;
  let next = 0;
  let star = -1;
  let starAt = 0;
  while (at < text.length) {
    if (next < pattern.length && pattern[next] === "*") {
      star = next;
      starAt = at;
      next += 1;
    } else if (next < pattern.length && (pattern[next] === "?" || pattern[next] === text[at])) {
      at += 1;
      next += 1;
    } else if (star >= 0) {
      // Let the last star match one more character. Earlier stars need not change.
      starAt += 1;
      at = starAt;
      next = star + 1;
    } else {
      return false;
    }
  }
  while (pattern[next] === "*") next += 1;
  return next === pattern.length;
}
