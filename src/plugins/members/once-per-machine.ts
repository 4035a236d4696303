import { isNodeHealthy, isProgram } from "../../base/cluster/services.ts";
import type { PluginMember } from "../plugin.ts";

/**
 * Avoids listing a machine twice. A program attached to an agent is a member with the same address as that agent, so
 * such programs are left out. If that agent is not among the members, one program stays for the machine. A program that
 * has a port of its own in `portTag` always stays.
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
