import type { Cluster } from "./cluster.ts";
import type { ClusterWatch } from "./cluster-watch.ts";
import type { ConnectionPool } from "./connection-pool.ts";
import type { Coordinates } from "./coordinates.ts";
import type { LogFeed } from "./log-feed.ts";
import type { ClusterMetrics } from "./metrics.ts";

/** What the routes work with. */
export interface Dashboard {
  readonly cluster: Cluster;
  readonly pool: ConnectionPool;
  readonly watch: ClusterWatch;
  readonly coordinates: Coordinates;
  readonly metrics: ClusterMetrics;
  readonly logs: LogFeed;
  /** Begins the ids of events, so that an id of an earlier process is recognized. */
  readonly epoch: string;
  readonly rpcAddress: string;
  readonly publicUrl: URL | undefined;
  readonly readOnly: boolean;
}
