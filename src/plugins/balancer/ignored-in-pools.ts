import type { ResolvedOptions } from "../../base/options/options.ts";
import { findIgnored, findIgnoredInList, type IgnoreRule } from "../text/ignored-options.ts";
import type { OptionFlaw } from "../text/option-flaws.ts";
import type { poolOptions } from "./pool-model.ts";

/**
 * Finds the pool options that are set, but have no effect. `ownRulesFor` adds the rules of HAProxy or nginx.
 *
 * If the list `pools` is set, pool options at the top level have no effect. The exceptions are those in `inherited`,
 * which serve as defaults for the entries of the list.
 */
export function findIgnoredInPools<D extends typeof poolOptions>(
  fields: D,
  options: ResolvedOptions<D> & { readonly pools: readonly ResolvedOptions<D>[] },
  ownRulesFor: (pool: ResolvedOptions<D>) => readonly IgnoreRule<D>[],
  inherited: readonly (keyof D)[] = [],
): OptionFlaw[] {
  const rulesFor = (pool: ResolvedOptions<D>): IgnoreRule<D>[] => [
    { applies: pool.service !== "", names: ["port", "portTag"], when: "with service" },
    ...ownRulesFor(pool),
  ];
  if (options.pools.length === 0) return findIgnored(fields, options, rulesFor(options));
  const names = Object.keys(fields).filter((name) => !inherited.includes(name as keyof D)) as (keyof D & string)[];
  return [
    ...findIgnored(fields, options, [{ applies: true, names, when: "beside pools. Use the entries of pools instead" }]),
    ...findIgnoredInList("pools", fields, options.pools, rulesFor),
  ];
}
