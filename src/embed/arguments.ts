/** Checks the tags, seeds and filters that programs pass to a node. A wrong argument throws INVALID_OPTION at the call. */

import { expectList, expectRecord } from "../api-helpers/arguments.ts";
import { memberPortDefault } from "../base/address.ts";
import { SerfError } from "../base/errors.ts";
import { pairs } from "../base/options/options.ts";
import { withoutUndefined } from "../base/without-undefined.ts";
import { parseJoinAddress } from "../memberlist/sync/join-address.ts";
import type { Tags } from "../serf/members/member.ts";
import type { QueryParams } from "../serf/queries/open-queries.ts";
import { encodeFilters, FilterCompiler } from "../serf/queries/query-filter.ts";

/** Returns the tags without undefined values. */
export function toTags(name: string, tags: Tags): Tags {
  const checked = pairs().check(withoutUndefined(tags));
  if ("problem" in checked) throw new SerfError("INVALID_OPTION", `${name} ${checked.problem}`);
  expectRecord(name, tags);
  return checked.value;
}

/** Refuses a list of seeds in which no address is valid, because the node would try to join for ever. */
export function expectUsableSeed(seeds: readonly string[]): void {
  const parsed = seeds.map((seed) => parseJoinAddress(seed, memberPortDefault));
  const problems = parsed.flatMap((one) => ("problem" in one ? one.problem : []));
  if (seeds.length > 0 && problems.length === seeds.length)
    throw new SerfError(
      "INVALID_ADDRESS",
      `join has no valid address: ${problems[0]}. To start without seeds, pass []`,
    );
}

export function expectQueryParams({ filterNodes, filterTags, timeoutMs }: QueryParams): void {
  if (filterNodes !== undefined) expectList("filterNodes", filterNodes);
  if (timeoutMs !== undefined && typeof timeoutMs !== "number")
    throw new SerfError(
      "INVALID_OPTION",
      `timeoutMs must be a number of milliseconds, is ${JSON.stringify(timeoutMs)}`,
    );
  if (filterTags === undefined) return;
  const compiler = new FilterCompiler();
  for (const filter of encodeFilters({ nodes: [], tags: toTags("filterTags", filterTags) }) ?? []) {
    const test = compiler.compile(filter);
    if (typeof test !== "function") throw new SerfError("INVALID_OPTION", test.problem);
  }
}
