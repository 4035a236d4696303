const offsetBasis = 0x811c9dc5;
const prime = 0x01000193;

/** The 32-bit FNV-1a hash, which is fast but does not protect against forgery. `start` continues an earlier hash. */
export function fnv1a(bytes: Uint8Array, start = offsetBasis): number {
  let hash = start;
  for (const byte of bytes) hash = Math.imul(hash ^ byte, prime);
  return hash >>> 0;
}
