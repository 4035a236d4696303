import { formatEndpoint } from "../../base/address.ts";
import { setNewest } from "../../base/limits/oldest.ts";
import type { SerfDeps } from "../deps.ts";
import { hasKeyOrLabel } from "./seed-ping-rule.ts";

const namesMax = 256;

/**
 * Remembers the names of seeds that have left, even after the member list has dropped them. The address of such a seed
 * may belong to an unrelated node by now. Without a key or a label, only the name tells the two apart.
 */
export class LeftSeeds {
  private readonly deps: Pick<SerfDeps, "memberlist" | "membership">;
  /** The names by "address:port". */
  private readonly names = new Map<string, string>();

  constructor(deps: Pick<SerfDeps, "memberlist" | "membership">) {
    this.deps = deps;
  }

  /** Returns the name that the node at a missing seed's "address:port" must have, or undefined if any node will do. */
  requiredName(place: string): string | undefined {
    const { memberlist, membership } = this.deps;
    if (hasKeyOrLabel(memberlist())) return undefined;
    const goneForMs = (name: string) => membership.goneForMs(name) ?? 0;
    const [last] = membership
      .members()
      .filter((member) => formatEndpoint(member) === place)
      .sort((a, b) => goneForMs(a.name) - goneForMs(b.name));
    if (last?.status === "left") setNewest(this.names, place, last.name, namesMax);
    else if (last !== undefined) this.names.delete(place);
    return this.names.get(place);
  }
}
