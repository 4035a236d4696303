import { spawn } from "node:child_process";
import type { Logger } from "../../base/host.ts";

/**
 * Returns a function that reports to systemd that the agent has started, if its unit has `Type=notify`. Node cannot
 * open that kind of socket, so the program `systemd-notify` does it.
 */
export function takeReadinessSocket(): (logger: Logger) => void {
  const { NOTIFY_SOCKET = "" } = process.env;
  // Scripts and plugins inherit the environment, and their programs must not report in the agent's name.
  delete process.env["NOTIFY_SOCKET"];
  return (logger) => {
    if (NOTIFY_SOCKET === "") return;
    const warn = (cause: string) => logger.log("WARN", `agent: Failed to report the start to systemd: ${cause}`);
    spawn("systemd-notify", ["--ready"], { env: { ...process.env, NOTIFY_SOCKET }, stdio: "ignore" })
      .once("error", (error) => warn(error.message))
      .once("exit", (code, signal) => code === 0 || warn(`systemd-notify ended with ${code ?? signal}`));
  };
}
