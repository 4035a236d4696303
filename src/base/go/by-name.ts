/** Returns entries in the order of their names, as HashiCorp Serf prints most of them. */
export function byName<T>(entries: Iterable<readonly [name: string, value: T]>): (readonly [name: string, value: T])[] {
  return [...entries].sort(([one], [other]) => (one < other ? -1 : 1));
}
