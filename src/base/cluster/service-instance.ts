import type { MemberRelease } from "./release.ts";

/** The verdict of a service's own check. It is "starting" until the first result. */
export type ServiceVerdict = "unchecked" | "starting" | "up" | "down";

/**
 * An instance's health: the verdict of its check, unless its member is in maintenance, is leaving or has failed.
 * "behind" means that the instance works, but is held out of pools because it has missed a release.
 */
export type ServiceHealth = ServiceVerdict | "behind" | "maintenance" | "leaving" | "failed";

/** The release that an instance has missed. The instance's own version is in its tag `version`. */
export interface Behind {
  /** The version of the release. */
  readonly release: string;
  /** The handler that has deployed the release. */
  readonly handler: string;
  /** Whether the instance is kept out of pools. That needs another instance that serves the release. */
  readonly isHeld: boolean;
  /** Whether the member will update itself. "off": its handler lacks `catch_up`. "failed": the update has failed. */
  readonly catchUp: "off" | "pending" | "failed";
}

/** One service on one member. */
export interface ServiceInstance {
  readonly service: string;
  readonly node: string;
  readonly address: string;
  /** 0 for an instance of a program that takes only calls. */
  readonly port: number;
  readonly health: ServiceHealth;
}

/** An instance as `serf services -format=json` shows it. */
export interface ListedService extends ServiceInstance {
  /** Whether the instance belongs in pools and DNS. */
  readonly available: boolean;
  /** The reason why the instance or its member is in maintenance. Empty if neither is. */
  readonly reason: string;
}

/**
 * Why an instance gets requests or not. Pools keep an unavailable instance in two cases. "restarting": its agent
 * restarts. "silent": its member does not answer gossip, but its service still accepts connections.
 */
export type InstanceStanding = ServiceHealth | "restarting" | "silent" | "weight 0";

/** The result of a request to an instance's `url`, made by the member of that instance. */
export interface UrlResult {
  /** A redirect is not a failure, but it does not show that the site works. */
  readonly state: "works" | "redirects" | "fails";
  /** The status or the kind of error, such as "HTTP 502" or "connection refused". */
  readonly answer: string;
  /** The validity period of the last valid TLS certificate that the URL presented, in milliseconds since 1970. */
  readonly certificate?: { readonly fromMs: number; readonly untilMs: number };
}

/** One of the instances of a service. A member can have several. */
export interface ListedInstance extends ListedService {
  /** Distinguishes the instances of a service on one member. By default, it is the name of the service. */
  readonly id: string;
  /** The instance's share of the requests, from 0 to 256. By default, it is the member's tag `weight`, or 1. */
  readonly weight: number;
  /** The instance's own tags, without those of its member. */
  readonly tags: Readonly<Record<string, string>>;
  /** Whether the instance belongs in pools. Even then, a load balancer may be unable to reach the instance. */
  readonly serving: boolean;
  /** The reason why `serving` is true or false. */
  readonly why: InstanceStanding;
  /** If a program under an agent provides the instance: the program's member name, for calls. `node` is the agent. */
  readonly program?: string;
  /** The URL at which visitors reach the service. */
  readonly url?: string;
  /** The result of the member's request to `url`. Absent while it is not known. It has no effect on `serving`. */
  readonly urlResult?: UrlResult;
  /** Present if the instance's member has a newer list of its instances than this node knows. */
  readonly outdated?: true;
  /** Present if the instance has missed its service's release. */
  readonly behind?: Behind;
}

/** The declaration of an instance, as in the configuration file. */
export interface ServiceOptions {
  /** Letters and digits, with "-" or "_" between them. */
  readonly name: string;
  /** The port on which the instance listens. */
  readonly port: number;
  /** The health check of the instance, for example `{ http: "/health", interval: "2s" }`. */
  readonly check?: Readonly<Record<string, unknown>> | undefined;
  /** Distinguishes the instances of a service on one node. Default: the name of the service. */
  readonly id?: string | undefined;
  /** An IP address. Default: that of the node. */
  readonly address?: string | undefined;
  /** The instance's share of the requests, from 0 to 256. Default: the weight of the node. */
  readonly weight?: number | undefined;
  /** The instance's own tags. Pools and templates can select instances by these tags. */
  readonly tags?: Readonly<Record<string, string>> | undefined;
  /** Where visitors reach the service, such as "https://shop.example/health". Deploys and alerts test this URL. */
  readonly url?: string | undefined;
}

/** An instance as its member announces it. If `address` or `weight` is absent, the member's own value applies. */
export interface AnnouncedInstance {
  readonly service: string;
  readonly id: string;
  readonly port: number;
  readonly verdict: ServiceVerdict;
  readonly address?: string | undefined;
  readonly weight?: number | undefined;
  readonly tags?: Readonly<Record<string, string>> | undefined;
  /** The reason why the instance itself, rather than its member, is in maintenance. */
  readonly maintenance?: string | undefined;
  /** If a program attached to the agent provides the instance: the program's member name, to which calls go. */
  readonly program?: string | undefined;
  readonly url?: string | undefined;
  readonly urlResult?: UrlResult | undefined;
  /** Why an unavailable instance stays in pools. The listing node sets this field. Members do not announce it. */
  readonly kept?: "restarting" | "silent" | undefined;
  /** The listing node sets this field too. */
  readonly behind?: Behind | undefined;
}

/** What a node knows about a member's instances, in addition to what the member's tags show. */
export interface KnownInstances {
  /** @internal The member's list of instances. If it is absent, the instances are read from the member's tags. */
  readonly instances?: readonly AnnouncedInstance[] | undefined;
  /** @internal Present if the member has a newer list than `instances`. Holds the last error in fetching it, or "". */
  readonly outdated?: string | undefined;
  /** @internal The member has failed during a drain, and its run still waits for it. The listing node sets this. */
  readonly isAwaited?: true | undefined;
  /** @internal What the member announces about the release of one service, if the caller has asked for that. */
  readonly release?: MemberRelease | undefined;
}
