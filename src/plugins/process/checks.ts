import { failingOnError, type Probe, probeCommand, probeHttp, probeTcp } from "../../checks/probes.ts";
import type { PluginProcesses } from "../plugin.ts";
import { readEndpoint } from "../text/endpoint.ts";
import type { ProgramOptions } from "./options.ts";

/** Returns the health check of a program, or undefined if it has none. */
export function checkOf(
  { check, checkTcp, checkHttp: url, checkTimeoutMs: timeoutMs, cwd, env }: ProgramOptions,
  processes: Pick<PluginProcesses, "shell">,
): Probe | undefined {
  if (check !== "")
    return failingOnError(() => probeCommand(processes, check, { env, timeoutMs, ...(cwd !== "" && { cwd }) }));
  const endpoint = checkTcp === "" ? undefined : readEndpoint(checkTcp);
  if (endpoint !== undefined && "port" in endpoint) return failingOnError(() => probeTcp(endpoint, timeoutMs));
  return url === "" ? undefined : failingOnError(() => probeHttp({ url, timeoutMs }, "100-399"));
}
