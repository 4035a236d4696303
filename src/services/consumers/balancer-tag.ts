/**
 * The tag by which the cluster knows a member's balancers while its agent is away. `10.0.0.80:443/shop/blog+/api` stands
 * for one that takes clients at that address for two services, and one for `api` whose address is unknown.
 */

import { balancerTag } from "../../base/cluster/services.ts";

export interface AnnouncedBalancer {
  /** Where it takes clients: "10.0.0.80:443", or ":443" at all addresses of its member. Empty if that is unknown. */
  readonly frontend: string;
  /** Empty if it may have any service. */
  readonly services: readonly string[];
  /** For a template: the ports of this machine at which its program may listen. They are not in the tag. */
  readonly ports?: readonly number[] | undefined;
}

const lengthMax = 128;

/**
 * Returns the tag's value. If it is too long, it omits the services, and then the addresses too. Deploys then assume
 * that the balancers may have any service.
 */
export function formatBalancerTag(balancers: readonly AnnouncedBalancer[]): string {
  const join = (entries: readonly string[]) => [...new Set(entries)].sort().join("+");
  const full = join(balancers.map(({ frontend, services }) => [frontend, ...services].join("/")));
  const short = join(balancers.map(({ frontend }) => frontend));
  return [full, short].find((value) => value.length <= lengthMax) ?? "";
}

export function readBalancerTag(tags: Readonly<Record<string, string>>): AnnouncedBalancer[] {
  const entries = tags[balancerTag]?.slice(0, lengthMax).split("+") ?? [];
  return [...new Set(entries)].map((entry) => {
    const [frontend = "", ...services] = entry.split("/");
    return { frontend, services };
  });
}

/** Whether the balancer may have one of the services. An empty list stands for all. */
export function mayHaveService(balancer: AnnouncedBalancer, services: readonly string[]): boolean {
  if (balancer.services.length === 0 || services.length === 0) return true;
  return services.some((service) => balancer.services.includes(service));
}
