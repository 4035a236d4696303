/** Checks a service once: by an HTTP request, a connection, a command, or its certificate. */

import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { connect as connectSecure } from "node:tls";
import type { PluginProcesses } from "../plugin.ts";
import type { HttpRequest } from "../shared/http-request.ts";
import {
  type Finding,
  failed,
  failingOnError,
  opened,
  type Probe,
  passed,
  probeCommand,
  probeHttp,
  probeTcp,
} from "../shared/probes.ts";
import type { CheckOptions } from "./options.ts";
import { readTarget, type Target } from "./targets.ts";

export interface ProbeSurroundings {
  readonly processes: Pick<PluginProcesses, "shell">;
  /** Cancels pending requests. */
  readonly signal: AbortSignal;
  /** Milliseconds since 1970. */
  readonly wallClockMs: () => number;
}

const dayMs = 86_400_000;

/** Returns the probe for the options, which must be valid. */
export function probeOf(options: CheckOptions, around: ProbeSurroundings): Probe {
  return failingOnError(chooseProbe(options, around));
}

/** Returns the default name of a check. It omits the parameters of a URL, which can be secret. */
export function describeTarget({ http, tcp, command, tls }: CheckOptions): string {
  if (command !== "") return command;
  if (http === "") {
    const target = tcp || tls;
    return target.includes(":") ? target : `port ${target}`;
  }
  const { host, pathname } = new URL(http);
  return pathname === "/" ? host : `${host}${pathname}`;
}

function chooseProbe(options: CheckOptions, around: ProbeSurroundings): Probe {
  if (options.http !== "") return () => probeUrl(options, around.signal);
  if (options.command !== "")
    return () =>
      probeCommand(around.processes, options.command, { timeoutMs: options.timeoutMs, nagios: options.nagios });
  const target = readTarget(options.tcp === "" ? options.tls : options.tcp);
  if ("problem" in target) throw new Error(target.problem);
  if (options.tcp !== "") return () => probeTcp(target, options.timeoutMs);
  return () => probeCertificate(target, options, around.wallClockMs);
}

async function probeUrl(options: CheckOptions, signal: AbortSignal): Promise<Finding> {
  const { http: url, host, status, body, timeoutMs } = options;
  const headers = { ...options.headers, ...(host !== "" && { Host: host }) };
  return probeHttp({ url, headers, timeoutMs, signal, tls: await tlsOptions(options) }, status, body);
}

/** Reads the file for each check, because certificates are renewed. */
async function tlsOptions({ ca, verify }: CheckOptions): Promise<NonNullable<HttpRequest["tls"]>> {
  return { rejectUnauthorized: verify, ...(ca !== "" && { ca: await readFile(ca) }) };
}

/** Checks only the dates of the certificate. A check of an https URL shows whether clients trust it. */
async function probeCertificate(
  { host, port }: Target,
  { host: name, warnDays, minDays, timeoutMs }: CheckOptions,
  wallClockMs: () => number,
): Promise<Finding> {
  const servername = name === "" ? host : name;
  const socket = connectSecure({
    host,
    port,
    rejectUnauthorized: false,
    // TLS does not allow an address as a server name.
    ...(isIP(servername) === 0 && { servername }),
  });
  const { valid_to: until } = await opened(socket, "secureConnect", timeoutMs, () => socket.getPeerCertificate());
  const untilMs = Date.parse(until);
  if (Number.isNaN(untilMs)) return failed("the server has shown no certificate");
  const leftMs = untilMs - wallClockMs();
  const date = new Date(untilMs).toISOString().slice(0, 10);
  if (leftMs <= 0) return failed(`the certificate expired on ${date}`);
  const days = Math.floor(leftMs / dayMs);
  const text = `the certificate expires on ${date}, ${days === 1 ? "1 day" : `${days} days`} from now`;
  if (days < minDays) return failed(text);
  return days < warnDays ? { level: "warning", text } : passed(text);
}
