import { servicesOf, serviceTag } from "../../base/services.ts";
import type { PluginMember } from "../plugin.ts";

/** Adds the failed members that `kept` has by service. They are alive then, and their other services are down. */
export function withKept(
  members: readonly PluginMember[],
  kept: ReadonlyMap<string, readonly PluginMember[]>,
): readonly PluginMember[] {
  const keptFor = new Map([...kept].map(([service, list]) => [service, new Set(list)]));
  const revived = [...new Set([...kept.values()].flat())].map((member) => {
    const others = servicesOf(member).filter(({ service }) => !keptFor.get(service)?.has(member));
    const down = others.map(({ service, port }) => serviceTag(service, port, "down"));
    return down.length === 0 ? member : { ...member, tags: { ...member.tags, ...Object.fromEntries(down) } };
  });
  return [...members, ...revived];
}
