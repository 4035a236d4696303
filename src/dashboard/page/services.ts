import type { ServiceHealth, ServiceInstance } from "../../base/service-instance.ts";
import { isAvailable, listServices } from "../../base/services.ts";
import type { Member, MemberState } from "./member.ts";

/** A service with its instances. */
export interface Service {
  readonly name: string;
  readonly instances: readonly ServiceInstance[];
  /** How many of them take requests. */
  readonly available: number;
}

/** The shape and colour of each health, the worst first. */
export const healthStates: Readonly<Record<ServiceHealth, MemberState>> = {
  failed: "failed",
  down: "unhealthy",
  starting: "suspected",
  maintenance: "maintenance",
  leaving: "leaving",
  up: "alive",
  unchecked: "alive",
};

/** The services with the smallest share of available instances first. */
export function groupServices(members: readonly Member[]): readonly Service[] {
  const groups = new Map<string, ServiceInstance[]>();
  for (const instance of listServices(members)) {
    const group = groups.get(instance.service);
    if (group === undefined) groups.set(instance.service, [instance]);
    else group.push(instance);
  }
  return [...groups]
    .map(([name, instances]) => ({ name, instances, available: instances.filter(isAvailable).length }))
    .sort((one, other) => one.available / one.instances.length - other.available / other.instances.length);
}
