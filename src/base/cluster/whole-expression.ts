/**
 * Makes an expression match the whole value in a filter of `serf members`. That filter only adds anchors, so
 * "web-1|web-2" would also select web-10. It is apart from `member-filter.ts` because clients do not load RE2.
 */
export function asWhole(expression: string): string {
  return expression.includes("|") ? `(${expression})` : expression;
}
