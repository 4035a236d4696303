/** Limits on the size of maps and sets. Both keep their keys in the order of insertion. */

/** Removes the oldest entry if there are more than `sizeMax`. */
export function dropOldest<K>(entries: Map<K, unknown> | Set<K>, sizeMax: number): void {
  if (entries.size > sizeMax) entries.delete(entries.keys().next().value!);
}

/** Sets an entry and makes it the newest, even if the key exists. Drops the oldest entry beyond `sizeMax`. */
export function setNewest<K, V>(map: Map<K, V>, key: K, value: V, sizeMax: number): void {
  map.delete(key);
  map.set(key, value);
  dropOldest(map, sizeMax);
}
