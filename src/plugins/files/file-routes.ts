/** Finds endpoints in a file whose program cannot be asked for its servers. */

import { parseEndpoint } from "../../base/address.ts";
import { type Route, textLengthMax } from "../../services/consumers/routes.ts";
import { countBarePorts } from "./file-ports.ts";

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
  const { loaded, path, wanted, written = loaded } = file;
  const isStale = loaded !== wanted || written !== wanted;
  const [inLoaded, inWritten, inWanted] = [loaded, written, wanted].map((text) => mentionsIn(text, isStale));
  const pool = path.slice(-textLengthMax);
  return [...endpoints].flatMap((endpoint) => {
    const [has, wants] = [inLoaded!(endpoint), inWanted!(endpoint)];
    const counts = isDrain ? Math.max(has, inWritten!(endpoint)) > wants : has + wants > 0;
    return counts ? { pool, service: "", endpoint, state: isDrain || has >= wants ? "routed" : "missing" } : [];
  });
}

/**
 * Returns a function that counts how often the text has an endpoint. A host name can stand for any address, so with
 * `byPort` the port alone counts too. That is only a guess, and a file that is up to date needs none.
 */
function mentionsIn(text: string, byPort: boolean): (endpoint: string) => number {
  const endpoints = endpointsInText(text);
  const ports = countBarePorts(byPort ? text : "");
  return (endpoint) => Number(endpoints.has(endpoint)) + (ports.get(parseEndpoint(endpoint)!.port) ?? 0);
}

/** The port is the next number after an address. Some programs have the two in separate fields. */
function endpointsInText(text: string): Set<string> {
  const matches = text.matchAll(/(\b\d{1,3}(?:\.\d{1,3}){3}|\[[\da-f:]{2,39}\])(?=\D{1,80}(\d{1,5})\b)/g);
  return new Set(Array.from(matches, ([, address, port]) => `${address}:${port}`));
}
