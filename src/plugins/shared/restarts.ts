/** Shows a member whose agent restarts as it was before. Its services run meanwhile, although it fails for a moment. */

import {
  hasFailedCheck,
  healthTag,
  isAvailable,
  isRestarting,
  serviceOf,
  servicesOf,
  serviceTag,
} from "../../base/services.ts";
import type { PluginMember, PluginScheduler } from "../plugin.ts";

/** After this time, a member that is not back counts as failed. */
export const restartMsMax = 60_000;

/** A member that this node does not meet after its own restart may have left meanwhile. */
const unmetMsMax = 15_000;

interface Restart {
  /** The member as it announced the restart. */
  readonly before: PluginMember;
  readonly cancel: () => void;
  /** This node has restarted itself, and has not met the member since. */
  isUnmet: boolean;
  isOver: boolean;
}

export class Restarts {
  private readonly scheduler: PluginScheduler;
  private readonly expired: () => void;
  private readonly restarts = new Map<string, Restart>();

  /** `former`: the members before this node's own restart. They may all restart with it. */
  constructor(scheduler: PluginScheduler, former: readonly PluginMember[], expired: () => void) {
    this.scheduler = scheduler;
    this.expired = expired;
    for (const member of former) if (member.status === "alive") this.begin(member, true);
  }

  /** Takes the agent's list after each change. `keepsUnmet`: whether to add members that the agent does not list yet. */
  apply(live: readonly PluginMember[], keepsUnmet: boolean): readonly PluginMember[] {
    if (this.restarts.size === 0 && !live.some(isRestarting)) return live;
    const shown = live.map((member) => this.show(member));
    const names = new Set(live.map(({ name }) => name));
    for (const [name, { before, isUnmet, isOver }] of this.restarts) {
      if (names.has(name)) continue;
      if (isUnmet && keepsUnmet && !isOver) shown.push(before);
      else this.end(name);
    }
    return shown;
  }

  private show(member: PluginMember): PluginMember {
    const { name, status } = member;
    const known = this.restarts.get(name);
    if (known !== undefined) known.isUnmet = false;
    if (status === "failed") return known === undefined || known.isOver ? member : known.before;
    const shown = status === "alive" && known?.isOver === false ? withFormerVerdicts(member, known.before) : member;
    if (status === "alive" && isRestarting(member)) this.begin(shown, false);
    else if (shown === member) this.end(name);
    return shown;
  }

  private begin(before: PluginMember, isUnmet: boolean): void {
    if (this.restarts.get(before.name)?.before === before) return;
    this.end(before.name);
    const cancelLimit = this.scheduler.after(restartMsMax, () => {
      restart.isOver = true;
      this.expired();
    });
    const cancelUnmet = isUnmet ? this.scheduler.after(unmetMsMax, () => this.giveUp(restart)) : undefined;
    const cancel = (): void => {
      cancelLimit();
      cancelUnmet?.();
    };
    const restart: Restart = { before, cancel, isUnmet, isOver: false };
    this.restarts.set(before.name, restart);
  }

  private giveUp(restart: Restart): void {
    if (!restart.isUnmet) return;
    restart.isOver = true;
    this.expired();
  }

  private end(name: string): void {
    this.restarts.get(name)?.cancel();
    this.restarts.delete(name);
  }
}

/** A service that was available, or a node that was down, stays so until the first result of the new process. */
function withFormerVerdicts(member: PluginMember, before: PluginMember): PluginMember {
  const tags = servicesOf(member).flatMap(({ service, port, health }) => {
    const former = serviceOf(before, service);
    const isSame = former?.port === port && former.address === member.address;
    return health === "starting" && isSame && isAvailable(former) ? [serviceTag(service, port, "up")] : [];
  });
  if (hasFailedCheck(before) && !Object.hasOwn(member.tags, healthTag)) tags.push([healthTag, "down"]);
  return tags.length === 0 ? member : { ...member, tags: { ...member.tags, ...Object.fromEntries(tags) } };
}
