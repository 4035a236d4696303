/**
 * Writes the name of a caller who has not signed a run, such as "claimed:ann@lb-1". The form must not
 * change, because agents and the dashboard's history store it inside of reasons, such as "cancelled by
 * claimed:ann@lb-1".
 */

/** `user` can be "". */
export function describeUnsignedCaller(user: string, node: string): string {
  return `claimed:${user && `${user}@`}${node}`;
}
