/**
 * Decides which members a query selects. A query's regular expressions are RE2 and come from other nodes. JavaScript's
 * RegExp reads some of them differently, and can hang on thirty characters. So the expressions run on `re2js`, which
 * takes linear time and has no I/O and no state. The total cost of a query's filters is limited here.
 */

import { expressionCost, expressionCostMax } from "../../base/cluster/expression-cost.ts";
import { compileMemberFilter } from "../../base/cluster/member-filter.ts";
import { isRejected } from "../../base/rejected.ts";
import type { Tags } from "../members/member.ts";
import { filterTypes, nodeFilter, tagFilter } from "./query-messages.ts";

/** The conditions for members that answer a query. All must match. */
export interface QueryFilter {
  /** The names of the members that answer. An empty list selects every member. */
  readonly nodes: readonly string[];
  /** Regular expressions (RE2, matching anywhere) by tag. A tag that a member does not have is matched as "". */
  readonly tags: Readonly<Record<string, string>>;
}

/** The parts of a member that filters compare. */
export interface FilteredNode {
  readonly name: string;
  readonly tags: Tags;
}

type Test = (node: FilteredNode) => boolean;

/** The size limit of one encoded filter. It is enough for a few thousand node names. */
const filterBytesMax = 64 * 1024;
/** A longer expression is cut in error messages. */
const describedCharacters = 80;

/** Encodes the filters for a query. Returns undefined, which is nil on the wire, if there are none. */
export function encodeFilters({ nodes, tags }: QueryFilter): readonly Uint8Array[] | undefined {
  const filters = Object.entries(tags).map(([tag, expression]) =>
    tagFilter.encode({ tag, expression }, filterTypes.tag),
  );
  if (nodes.length > 0) filters.unshift(nodeFilter.encode(nodes, filterTypes.nodes));
  return filters.length === 0 ? undefined : filters;
}

/** Returns whether the filters select the node. Stops at the first filter that does not match. */
export function decideAddressed(
  filters: readonly Uint8Array[],
  node: FilteredNode,
): boolean | { readonly problem: string } {
  const compiler = new FilterCompiler();
  for (const filter of filters) {
    const test = compiler.compile(filter);
    if (typeof test !== "function") return test;
    if (!test(node)) return false;
  }
  return true;
}

/** Returns the nodes that the filters select, or none if a filter is invalid. */
export function selectAddressed<T extends FilteredNode>(filters: readonly Uint8Array[], nodes: readonly T[]): T[] {
  const compiler = new FilterCompiler();
  const tests: Test[] = [];
  for (const filter of filters) {
    const test = compiler.compile(filter);
    if (typeof test !== "function") return [];
    tests.push(test);
  }
  return nodes.filter((node) => tests.every((test) => test(node)));
}

/** Compiles the filters of one query, up to a limit on their total cost. */
export class FilterCompiler {
  private spent = 0;

  /** Compiles a filter to a test. Returns HashiCorp Serf's error message if it is invalid. */
  compile(filter: Uint8Array): Test | { readonly problem: string } {
    if (filter.length > filterBytesMax) return { problem: `a filter of ${filter.length} bytes` };
    switch (filter[0]) {
      case filterTypes.nodes: {
        const names = nodeFilter.decode(filter, 1);
        if (isRejected(names)) return { problem: `failed to decode filterNodeType: ${names.detail}` };
        return ({ name }) => names.includes(name);
      }
      case filterTypes.tag:
        return this.compileTag(filter);
      default:
        return { problem: `query has unrecognized filter type: ${filter[0]}` };
    }
  }

  private compileTag(filter: Uint8Array): Test | { readonly problem: string } {
    const decoded = tagFilter.decode(filter, 1);
    if (isRejected(decoded)) return { problem: `failed to decode filterTagType: ${decoded.detail}` };
    const { tag, expression } = decoded;
    this.spent += expressionCost(expression);
    if (this.spent > expressionCostMax) {
      const beginning = expression.slice(0, describedCharacters);
      return { problem: `filter regexes too expensive: ${this.spent} of ${expressionCostMax}, at (${beginning})` };
    }
    const compiled = compileMemberFilter({ tags: { [tag]: expression } }, "anywhere");
    if (!("problem" in compiled)) return compiled.matches;
    return { problem: `failed to compile filter regex (${expression}): ${compiled.problem}` };
  }
}
