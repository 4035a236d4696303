/** The instances that a program provides: reads their options, and runs their checks. */

import { expectRecord, isRecord } from "../../api-helpers/arguments.ts";
import { describeWithCauses, SerfError } from "../../base/errors.ts";
import { RateLimitedLog } from "../../base/limits/rate-limited-log.ts";
import { withoutUndefined } from "../../base/without-undefined.ts";
import type { ProbeResult } from "../../checks/probes.ts";
import { instanceKey } from "../../services/instances.ts";
import { type Declaration, readDeclaration } from "../../services/own/declaration.ts";
import { functionCheckOptions, probeFunction } from "../../services/own/function-check.ts";
import { type RequestUrl, requestUrl } from "../../services/own/own-urls.ts";
import { warningLogger } from "../typed/warnings.ts";
import type { ServiceDeps } from "./deps.ts";
import type { ProvideOptions } from "./types.ts";

/** The minimum duration of a drain. Consumers that cannot confirm a drain have this time to stop routing. */
export const drainMs = 3_000;

export class ProvidedChecks {
  private readonly deps: ServiceDeps;
  /** The address at which clients reach the instances. */
  private readonly address: () => string;
  /** The health checks that the program has given as functions, by instance key. */
  private readonly checkFunctions = new Map<string, () => unknown>();
  private readonly errorLog: RateLimitedLog;

  constructor(deps: ServiceDeps, address: () => string) {
    this.deps = deps;
    this.address = address;
    // Only this log has the message of a check's error. So a program without a logger gets a process warning.
    const { clock, logger } = deps.host;
    const isSilent = deps.network === "sockets" && !logger.enabled("ERR");
    this.errorLog = RateLimitedLog.perMinute({ clock, logger: isSilent ? warningLogger : logger });
  }

  /** Parses a new instance's options. `idSuffix` is added to a default ID. Throws INVALID_OPTION or NOT_SUPPORTED. */
  addFromOptions(options: ProvideOptions, others: readonly Declaration[], idSuffix = ""): Declaration {
    const given = readOptions(options);
    const one = options.id === undefined ? { ...given, id: `${given.id}${idSuffix}` } : given;
    const key = instanceKey(one);
    if (others.some((other) => instanceKey(other) === key))
      throw invalid(`this node already provides ${key}. Drain it first, or choose another id`);
    if (this.deps.network === undefined && isRecord(options.check))
      throw new SerfError("NOT_SUPPORTED", "with the option host, a check must be a function");
    if (typeof options.check === "function") this.checkFunctions.set(key, options.check);
    else this.checkFunctions.delete(key);
    return one;
  }

  /** The function that requests the `url` of an instance. Undefined for a node without sockets, as in a test. */
  get requestUrl(): RequestUrl | undefined {
    const { context, network } = this.deps;
    if (network !== "sockets") return undefined;
    return (one, signal) => new Promise((resolve) => context(() => resolve(requestUrl(one, signal))));
  }

  removeChecks(removed: readonly Declaration[]): void {
    for (const one of removed) this.checkFunctions.delete(instanceKey(one));
  }

  probe(one: Declaration, signal: AbortSignal): Promise<ProbeResult> {
    return new Promise((resolve) => this.deps.context(() => resolve(this.probeNow(one, signal))));
  }

  private async probeNow(one: Declaration, signal: AbortSignal): Promise<ProbeResult> {
    const { host, network } = this.deps;
    const key = instanceKey(one);
    const check = this.checkFunctions.get(key);
    const logError = (error: unknown) =>
      this.errorLog.log("WARN", key, `serf: the check of ${key} failed: ${describeWithCauses(error)}`);
    if (check !== undefined) return probeFunction(check, host.timers, logError);
    if (network === "test") return { level: "passed", text: "not run in a test" };
    const { probeInstance } = await import("../../services/own/probe.ts");
    return probeInstance(one, signal, this.address);
  }
}

function readOptions(options: ProvideOptions): Declaration {
  expectRecord("a service", options);
  const { check, tags = {}, ...others } = withoutUndefined(options);
  expectRecord("tags", tags);
  // Refuse null and "", although they choose the default in a configuration file. In code they are usually a mistake,
  // such as an environment variable that is not set.
  for (const [key, value] of Object.entries(others))
    if (value === null || value === "") throw invalid(`${key} must not be null or empty`);
  if (check !== undefined && typeof check !== "function" && !isRecord(check))
    throw invalid('check must be a function or an object such as { http: "/health" }');
  const fields = {
    ...others,
    tags: withoutUndefined(tags),
    ...(isRecord(check) && { check: withoutUndefined(check) }),
  };
  const read = readDeclaration(fields, { needsPort: false });
  if ("problem" in read) throw invalid(read.problem);
  return typeof check === "function" ? { ...read.value, check: functionCheckOptions } : read.value;
}

function invalid(problem: string): SerfError {
  return new SerfError("INVALID_OPTION", `invalid service: ${problem}`);
}
