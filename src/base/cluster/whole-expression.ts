/**
 * Makes an expression match the whole value in a filter of `serf members`. That filter only adds anchors, so
 * "web-1|web-2" would also select web-10. This function is not in `member-filter.ts`, so that clients do not load RE2.
 */
export function asWhole(expression: string): string {
  return expression.includes("|") ? `(${expression})` : expression;
}
