/** The verdict of a service's own check. It is "starting" until the first result. */
export type ServiceVerdict = "unchecked" | "starting" | "up" | "down";

/** The verdict of the check, unless the member is in maintenance, is leaving or has failed. */
export type ServiceHealth = ServiceVerdict | "maintenance" | "leaving" | "failed";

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
  /** Whether it belongs in pools and DNS. */
  readonly available: boolean;
  /** The reason of its own or its member's maintenance. Empty otherwise. */
  readonly reason: string;
}

/** Why an instance gets requests or not. Pools keep it while its agent is "restarting", or its member is "silent". */
export type InstanceStanding = ServiceHealth | "restarting" | "silent" | "weight 0";

/** What the member of an instance gets when it requests the instance's `url`. */
export interface UrlResult {
  /** A redirect is no failure, but it does not show that the site works. */
  readonly state: "works" | "redirects" | "fails";
  /** The status or the kind of error, such as "HTTP 502" or "connection refused". */
  readonly answer: string;
  /** When the last valid certificate begins and ends, in milliseconds since 1970. */
  readonly certificate?: { readonly fromMs: number; readonly untilMs: number };
}

/** One of the instances of a service. A member can have several. */
export interface ListedInstance extends ListedService {
  /** Distinguishes the instances of a service on one member. By default, it is the name of the service. */
  readonly id: string;
  /** Its share of the requests, from 0 to 256. By default, it is the member's tag `weight`, or 1. */
  readonly weight: number;
  /** Its own tags, without those of its member. */
  readonly tags: Readonly<Record<string, string>>;
  /** Whether it belongs in the pools of load balancers. They may still be unable to reach it. */
  readonly serving: boolean;
  /** The cause of `serving`. */
  readonly why: InstanceStanding;
  /** The member that takes its calls, if it is the instance of a program under the agent `node`. */
  readonly program?: string;
  /** Where visitors reach its service. */
  readonly url?: string;
  /** Absent while it is not known. It has no effect on `serving`. */
  readonly urlResult?: UrlResult;
  /** Present if its member has a newer list of instances than this node. */
  readonly outdated?: true;
}

/** The declaration of an instance, as in the configuration file. */
export interface ServiceOptions {
  /** Letters and digits, with "-" or "_" between them. */
  readonly name: string;
  /** Where it listens. */
  readonly port: number;
  /** For example `{ http: "/health", interval: "2s" }`. */
  readonly check?: Readonly<Record<string, unknown>> | undefined;
  /** Distinguishes the instances of a service on one node. Default: the name of the service. */
  readonly id?: string | undefined;
  /** An IP address. Default: that of the node. */
  readonly address?: string | undefined;
  /** Its share of the requests, from 0 to 256. Default: that of the node. */
  readonly weight?: number | undefined;
  /** Pools and templates can select by them. */
  readonly tags?: Readonly<Record<string, string>> | undefined;
  /** Where visitors reach the service, such as "https://shop.example/health". Deploys and alerts then request it. */
  readonly url?: string | undefined;
}

/** An instance as its member announces it. Without an address or a weight, it has that of the member. */
export interface AnnouncedInstance {
  readonly service: string;
  readonly id: string;
  readonly port: number;
  readonly verdict: ServiceVerdict;
  readonly address?: string | undefined;
  readonly weight?: number | undefined;
  readonly tags?: Readonly<Record<string, string>> | undefined;
  /** The reason of its own maintenance. */
  readonly maintenance?: string | undefined;
  /** The member that takes its calls, if it is the instance of an attached program. */
  readonly program?: string | undefined;
  readonly url?: string | undefined;
  readonly urlResult?: UrlResult | undefined;
  /** Set by the reader: it is not available, but stays in pools. */
  readonly kept?: "restarting" | "silent" | undefined;
}

/** What a node knows about the instances of a member, beyond its tags. */
export interface KnownInstances {
  /** @internal If absent, the tags have the instances. */
  readonly instances?: readonly AnnouncedInstance[] | undefined;
  /** @internal Present if the member has a newer list: why the last fetch has failed, or an empty string. */
  readonly outdated?: string | undefined;
}
