/**
 * Makes an expression match the whole value once it is between `^` and `$`. Otherwise "web-1|web-2" would also select
 * web-10. Runs call this function before they ask an agent, because an agent of 1.1.0 only adds the anchors. It is not in
 * `member-filter.ts`, so that clients do not load RE2.
 */
export function groupAlternatives(expression: string): string {
  return expression.includes("|") ? `(${expression})` : expression;
}

/** Returns an RE2 expression that matches only this name. No character in the result can end a shell's quotes. */
export function toExactExpression(name: string): string {
  return name.replace(/[^\p{L}\p{N}_/:@-]/gu, (found) =>
    found === "." ? "\\." : `\\x{${found.codePointAt(0)!.toString(16)}}`,
  );
}
