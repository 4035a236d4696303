import type { CommandResult, Kind } from "./serf-command.ts";

/**
 * HashiCorp's agent can finish the broadcast of new tags before it waits for that. `serf tags` then reports a timeout,
 * although the tags have spread. That also happens without serf-ts in the cluster, about once in 2,000 tries on a busy
 * machine. Returns that one result as a success, so the caller must check that the tags arrive.
 */
export function withoutFalseTimeout(agentKind: Kind, result: CommandResult): CommandResult {
  const isFalse =
    agentKind === "debian" &&
    result.stdout + result.stderr === "Error setting tags: timeout waiting for update broadcast\n";
  return isFalse ? { code: 0, stdout: "Successfully updated agent tags\n", stderr: "" } : result;
}
