import { isNodeHealthy, isProgram } from "../../base/cluster/services.ts";
import type { PluginMember } from "../plugin.ts";

/**
 * Leaves out programs that would only repeat the address of their machine. If its agent is not among the members, one
 * program stands for it. A program that has a port of its own in `portTag` stays.
 */
export function oncePerMachine(members: readonly PluginMember[], portTag = ""): readonly PluginMember[] {
  const withAgent = new Set(members.flatMap((one) => (isProgram(one) ? [] : one.address)));
  const repeats = (one: PluginMember) => isProgram(one) && !Object.hasOwn(one.tags, portTag);
  const standIns = new Map<string, PluginMember>();
  for (const program of members.filter((one) => repeats(one) && !withAgent.has(one.address))) {
    const chosen = standIns.get(program.address);
    if (chosen?.status !== "alive" || !isNodeHealthy(chosen)) standIns.set(program.address, program);
  }
  return members.filter((one) => !repeats(one) || standIns.get(one.address) === one);
}
