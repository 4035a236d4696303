/** A pool can be a part of a service, such as one region. If all of its members are held, old code is better than none. */

import type { AnnouncedInstance } from "../../base/cluster/service-instance.ts";
import type { ServiceProvider } from "../instances.ts";

export function isHeld({ behind }: AnnouncedInstance): boolean {
  return behind?.isHeld === true;
}

export function hasHolds({ instances }: ServiceProvider): boolean {
  return instances?.some(isHeld) === true;
}

/** Returns the member as a pool sees it that has no other member. */
export function withoutHolds<Member extends ServiceProvider>(member: Member): Member {
  if (!hasHolds(member)) return member;
  return { ...member, instances: member.instances!.map((one) => ({ ...one, behind: undefined })) };
}
