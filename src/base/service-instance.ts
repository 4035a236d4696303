/** The verdict of a service's own check. It is "starting" until the first result. */
export type ServiceVerdict = "unchecked" | "starting" | "up" | "down";

/** The verdict of the check, unless the member is in maintenance, is leaving or has failed. */
export type ServiceHealth = ServiceVerdict | "maintenance" | "leaving" | "failed";

/** One service on one member. */
export interface ServiceInstance {
  readonly service: string;
  readonly node: string;
  readonly address: string;
  readonly port: number;
  readonly health: ServiceHealth;
}

/** An instance as `serf services -format=json` shows it. */
export interface ListedService extends ServiceInstance {
  /** Whether it belongs in pools and DNS. */
  readonly available: boolean;
  /** The reason of its member's maintenance. Empty otherwise. */
  readonly reason: string;
}
