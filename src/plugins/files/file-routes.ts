/** Finds endpoints in a file whose program cannot be asked for its servers. */

import { type Route, textLengthMax } from "../../services/consumers/routes.ts";

export interface FileContents {
  readonly path: string;
  /** The last content that the program has been given. */
  readonly loaded: string;
  /** The content on the disk, if that can be newer. A program that has restarted has this one. */
  readonly written?: string;
  /** The content for today's members. */
  readonly wanted: string;
}

/**
 * An endpoint is "routed" if the program has it, and "missing" if it should. A drain concerns only those that the file
 * should lose, because a template may list an instance in any state.
 */
export function fileRoutes(file: FileContents, endpoints: Iterable<string>, isDrain: boolean): Route[] {
  const loaded = endpointsInText(isDrain ? `${file.loaded}\n${file.written ?? ""}` : file.loaded);
  const wanted = endpointsInText(file.wanted);
  const pool = file.path.slice(-textLengthMax);
  const counts = (one: string) => (isDrain ? loaded.has(one) && !wanted.has(one) : loaded.has(one) || wanted.has(one));
  return [...endpoints]
    .filter(counts)
    .map((endpoint) => ({ pool, service: "", endpoint, state: loaded.has(endpoint) ? "routed" : "missing" }));
}

/** The port is the next number after an address. Some programs have the two in separate fields. */
function endpointsInText(text: string): Set<string> {
  const matches = text.matchAll(/(\b\d{1,3}(?:\.\d{1,3}){3}|\[[\da-f:]{2,39}\])(?=\D{1,80}(\d{1,5})\b)/g);
  return new Set(Array.from(matches, ([, address, port]) => `${address}:${port}`));
}
