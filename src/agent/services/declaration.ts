/** Reads the services of the configuration: `api:9000`, `api:9000/health`, or a JSON object with a check. */

import { isDeepStrictEqual } from "node:util";
import { formatEndpoint } from "../../base/address.ts";
import { SerfError } from "../../base/errors.ts";
import { readByKeys } from "../../base/keyed-options.ts";
import { type Checked, integer, option, type ResolvedOptions, text } from "../../base/options.ts";
import { healthTag, isServiceName } from "../../base/services.ts";
import { type CheckOptions, checkFields, findCheckProblem } from "../../checks/options.ts";

export interface ServiceDeclaration {
  readonly name: string;
  readonly port: number;
  /** Its target can be incomplete: see `checkAt`. */
  readonly check: CheckOptions | undefined;
}

const fields = {
  name: option(text(), "", "The name of the service."),
  port: option(integer(1, 65_535), 0, "Its port."),
  check: option<unknown>({ name: "object", check: (value) => ({ value }) }, undefined, "Its check."),
};

/** A later declaration replaces an earlier one of the same name, as a flag overrides a file. Throws INVALID_OPTION. */
export function readServices(texts: readonly string[]): readonly ServiceDeclaration[] {
  const services = texts.map((given, index) => {
    const read = readService(given);
    if ("value" in read) return read.value;
    // An object is not repeated, because the headers of its check can be secret.
    const which = given.includes("{") ? `number ${index + 1}` : JSON.stringify(given);
    throw new SerfError("INVALID_OPTION", `Invalid service ${which}: ${read.problem}`);
  });
  return [...new Map(services.map((service) => [service.name, service])).values()];
}

/** Returns a warning for each name that one list declares in different ways. A node has one instance of a service. */
export function warnOfRepeats(texts: readonly string[]): readonly string[] {
  const services = texts.map(readService).flatMap((read) => ("value" in read ? read.value : []));
  const lastOf = new Map(services.map((service) => [service.name, service]));
  const dropped = services.filter((service) => !isDeepStrictEqual(service, lastOf.get(service.name)));
  return [...new Set(dropped.map(({ name }) => name))].map(
    (name) =>
      `Warning: The service ${name} is declared more than once. Only the last one counts, at port ${lastOf.get(name)!.port}. Give each instance its own name`,
  );
}

export function readService(given: string): Checked<ServiceDeclaration> {
  const json = toJson(given.trim());
  const read = "problem" in json ? json : readByKeys(fields, json.value);
  if ("problem" in read) return read;
  const { name: spelling, port, check } = read.value as ResolvedOptions<typeof fields>;
  const name = spelling.toLowerCase();
  if (!isServiceName(name))
    return { problem: 'the name must be 1 to 62 letters and digits, with "-" or "_" only between them' };
  if (port === 0) return { problem: `${name} needs a port` };
  if (check === undefined) return { value: { name, port, check } };
  const options = readCheck(check, port);
  return "problem" in options
    ? { problem: `check of ${name}: ${options.problem}` }
    : { value: { name, port, check: options.value } };
}

/** Completes a check: a path is requested from the service, and a check without a target connects to its port. */
export function checkAt(check: CheckOptions, address: string, port: number): CheckOptions {
  const { http, tcp, command, tls } = check;
  const endpoint = formatEndpoint({ address, port });
  if (http.startsWith("/")) return { ...check, http: `http://${endpoint}${http}` };
  return http || tcp || command || tls ? check : { ...check, tcp: endpoint };
}

function toJson(given: string): Checked<unknown> {
  const [, name, port, http] = /^([^{:]*):(\d+)(\/\S*)?$/.exec(given) ?? [];
  // Docker writes ports this way.
  if (http === "/tcp" || http === "/udp")
    return { problem: `leave out ${http}: it would be the path of an HTTP check` };
  if (name !== undefined) return { value: { name, port: Number(port), ...(http && { check: { http } }) } };
  if (!given.startsWith("{")) return { problem: "use NAME:PORT, NAME:PORT/PATH for an HTTP check, or a JSON object" };
  try {
    return { value: JSON.parse(given) };
  } catch {
    return { problem: "it is not valid JSON" };
  }
}

function readCheck(json: unknown, port: number): Checked<CheckOptions> {
  const read = readByKeys({ ...checkFields, tag: option(text(), healthTag, "") }, json) as Checked<
    CheckOptions & { readonly tag: string }
  >;
  if ("problem" in read) return read;
  if (read.value.tag !== healthTag) return { problem: "leave out tag, because the service has its own" };
  const problem = findCheckProblem(checkAt(read.value, "127.0.0.1", port));
  return problem === undefined ? read : { problem };
}
