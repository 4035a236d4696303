import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import type { Random } from "../../base/host.ts";
import { ownersOf } from "../owners.ts";

export interface Target {
  /** Keys are hashed with it, so its form must never change. */
  readonly name: string;
  readonly instance: ListedInstance;
}

export function toTarget(instance: ListedInstance): Target {
  const { node, id, service } = instance;
  return { name: id === service ? node : `${node}:${id}`, instance };
}

/** Chooses the owner of a key, or else the instance with the least load for its weight. Equals draw lots by weight. */
export class Chooser {
  private readonly random: Random;
  /** The calls and requests that this node has under way. */
  private readonly loads = new Map<string, number>();

  constructor(random: Random) {
    this.random = random;
  }

  choose(targets: readonly Target[], key: string | undefined): Target | undefined {
    if (key !== undefined) return ownersOf(key, targets)[0];
    let chosen: Target | undefined;
    let least = Number.POSITIVE_INFINITY;
    let lots = 0;
    for (const target of targets) {
      const { weight } = target.instance;
      const load = (this.loads.get(target.name) ?? 0) / weight;
      if (load > least) continue;
      lots = load < least ? weight : lots + weight;
      if (load < least || this.random.below(lots) < weight) chosen = target;
      least = load;
    }
    return chosen;
  }

  addLoad({ name }: Target, change: 1 | -1): void {
    const load = (this.loads.get(name) ?? 0) + change;
    if (load === 0) this.loads.delete(name);
    else this.loads.set(name, load);
  }
}
