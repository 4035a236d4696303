/** Checks a service once: by an HTTP request, a connection, a command, or its certificate. */

import { readFile } from "node:fs/promises";
import { connect, isIP, type Socket } from "node:net";
import { connect as connectSecure, type TLSSocket } from "node:tls";
import { messageOf } from "../../base/errors.ts";
import type { PluginProcesses } from "../plugin.ts";
import { type HttpRequest, requestHttp } from "../shared/http-request.ts";
import type { CheckOptions } from "./options.ts";
import { readTarget, type Target } from "./targets.ts";

/** The result of one check. A warning counts as passed. */
export interface Finding {
  readonly level: "passed" | "warning" | "failed";
  readonly text: string;
}

/** Never rejects. */
export type Probe = () => Promise<Finding>;

export interface ProbeSurroundings {
  readonly processes: Pick<PluginProcesses, "shell">;
  /** Cancels pending requests. */
  readonly signal: AbortSignal;
  /** Milliseconds since 1970. */
  readonly wallClockMs: () => number;
}

const bodyBytesMax = 65_536;
const dayMs = 86_400_000;

/** Returns the probe for the options, which must be valid. */
export function probeOf(options: CheckOptions, around: ProbeSurroundings): Probe {
  const look = chooseProbe(options, around);
  return () => look().catch((error: unknown) => failed(messageOf(error)));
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
  if (options.http !== "") return () => probeHttp(options, around.signal);
  if (options.command !== "") return () => probeByCommand(options, around.processes);
  const target = readTarget(options.tcp === "" ? options.tls : options.tcp);
  if ("problem" in target) throw new Error(target.problem);
  if (options.tcp !== "") return () => probeTcp(target, options.timeoutMs);
  return () => probeCertificate(target, options, around.wallClockMs);
}

async function probeHttp(options: CheckOptions, signal: AbortSignal): Promise<Finding> {
  const { http: url, host, headers, status: wanted, body: text, timeoutMs } = options;
  const answer = await requestHttp({
    url,
    headers: { ...headers, ...(host !== "" && { Host: host }) },
    timeoutMs,
    signal,
    isDirect: true,
    bodyBytesMax: text === "" ? 0 : bodyBytesMax,
    tls: await tlsOptions(options),
  });
  const { status } = answer;
  if (!includesStatus(wanted, status)) return failed(`HTTP ${status}`);
  if (!answer.body.includes(text))
    return failed(`HTTP ${status}, but the body does not contain ${JSON.stringify(text)}`);
  return passed(`HTTP ${status}`);
}

/** Reads the file for each check, because certificates are renewed. */
async function tlsOptions({ ca, verify }: CheckOptions): Promise<NonNullable<HttpRequest["tls"]>> {
  return { rejectUnauthorized: verify, ...(ca !== "" && { ca: await readFile(ca) }) };
}

/** Returns whether ranges such as "200,300-399" contain the status. */
function includesStatus(ranges: string, status: number): boolean {
  return ranges.split(",").some((range) => {
    const [first, last = first] = range.split("-").map(Number);
    return status >= first! && status <= last!;
  });
}

async function probeByCommand(
  { command, nagios, timeoutMs }: CheckOptions,
  processes: ProbeSurroundings["processes"],
): Promise<Finding> {
  const { exitCode, signal, timedOut, stdout, stderr } = await processes.shell(command, { timeoutMs });
  if (timedOut) return failed(`no result in ${timeoutMs} ms`);
  const [firstLine = ""] = (stderr.trim() || stdout.trim()).split("\n");
  // Nagios plugins append measurements for programs.
  const said = (nagios ? firstLine.replace(/\s*\|.*/, "") : firstLine).trim();
  const how = exitCode === null ? `ended by ${signal}` : `exit code ${exitCode}`;
  const text = said === "" ? how : `${how}: ${said}`;
  if (exitCode === 0) return passed(text);
  return exitCode === 1 && nagios ? { level: "warning", text } : failed(text);
}

async function probeTcp({ host, port }: Target, timeoutMs: number): Promise<Finding> {
  await opened(connect({ host, port }), "connect", timeoutMs, () => undefined);
  return passed("connected");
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

/** Calls `read` when the connection is open, closes it, and resolves to the result. */
function opened<T>(socket: Socket | TLSSocket, event: string, timeoutMs: number, read: () => T): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no connection in ${timeoutMs} ms`)), timeoutMs);
    socket.once(event, () => resolve(read()));
    socket.on("error", reject);
    socket.once("close", () => {
      clearTimeout(timer);
      reject(new Error("the connection was closed"));
    });
  }).finally(() => socket.destroy());
}

function passed(text: string): Finding {
  return { level: "passed", text };
}

function failed(text: string): Finding {
  return { level: "failed", text };
}
