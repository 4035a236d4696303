/** Finds pools and plugin instances that claim the same requests or file. HAProxy and nginx do not refuse that. */

import { realpath } from "node:fs/promises";
import { resolve } from "node:path";
import { readByKeys } from "../../base/options/keyed-options.ts";
import type { PluginContext } from "../plugin.ts";
import type { BalancerDefinition, CommonOptions } from "./driver.ts";
import { poolsOf } from "./pool-model.ts";
import { findSameClaim, listSiteRoutes, type SiteRoute } from "./sites.ts";

export function findPoolsClash({ options, instance }: PluginContext<CommonOptions>): string | undefined {
  return findSameClaim(listClaimedRoutes(options, instance));
}

/**
 * Returns a message if another instance of this plugin, which takes precedence, writes the same file or serves the same
 * address. Two nginx services may share an address for different hosts.
 */
export async function findClashWithOtherInstance(
  { config, declarations, driver }: Pick<BalancerDefinition<never>, "config" | "declarations" | "driver">,
  { options, instance, pools }: PluginContext<CommonOptions>,
): Promise<string | undefined> {
  const real = (path: string) => realpath(path).catch(() => resolve(path));
  for (const rival of await pools.rivals()) {
    const read = readByKeys(declarations, rival.options);
    if ("problem" in read) continue;
    const other = read.value as unknown as CommonOptions;
    const advice = `For several sites, give ${rival.name} the option pools`;
    if (other.config !== "" && (await real(other.config)) === (await real(config)))
      return `the instance ${rival.name} already writes ${config}. ${advice}`;
    const sharesByHost = driver.sharesByHost && options.run === "service" && other.run === "service";
    const claimOf = ({ key, host }: SiteRoute) => (sharesByHost && host !== "" ? `${host} at ${key}` : key);
    const taken = new Set(listClaimedRoutes(other, rival.name).map(claimOf));
    const claim = listClaimedRoutes(options, instance)
      .map(claimOf)
      .find((one) => taken.has(one));
    if (claim !== undefined) return `the instance ${rival.name} already serves ${claim}. ${advice}`;
  }
  return undefined;
}

/** Returns the routes that the pools claim. With an operator's template there are none, as its routing is unknown. */
function listClaimedRoutes(options: CommonOptions, instance: string): SiteRoute[] {
  return options.template === "" ? poolsOf(options, instance).flatMap(listSiteRoutes) : [];
}
