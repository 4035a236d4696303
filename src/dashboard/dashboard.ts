import type { Cluster } from "./cluster/cluster.ts";
import type { ClusterWatch } from "./cluster/cluster-watch.ts";
import type { ConnectionPool } from "./cluster/connection-pool.ts";
import type { Coordinates } from "./cluster/coordinates.ts";
import type { Diagnostics } from "./cluster/diagnostics.ts";
import type { LogFeed } from "./cluster/log-feed.ts";
import type { DataDirectory } from "./history/data-directory.ts";
import type { OutageLog } from "./history/outage-log.ts";
import type { ClusterMetrics } from "./metrics/metrics.ts";
import type { ServedRuns } from "./runs/served-runs.ts";
import type { PoolWatch } from "./services/pool-watch.ts";
import type { ServiceWatch } from "./services/service-watch.ts";

/** The state and the components of the server, which every route handler receives. */
export interface Dashboard {
  readonly cluster: Cluster;
  readonly pool: ConnectionPool;
  readonly watch: ClusterWatch;
  readonly balancers: PoolWatch;
  readonly outages: OutageLog;
  readonly services: ServiceWatch;
  readonly coordinates: Coordinates;
  readonly metrics: ClusterMetrics;
  readonly logs: LogFeed;
  readonly diagnostics: Diagnostics;
  readonly runs: ServedRuns;
  readonly directory: DataDirectory | undefined;
  /** A random prefix of event ids. It differs for each process, so an id of an earlier process is recognized. */
  readonly epoch: string;
  readonly rpcAddress: string;
  readonly publicUrl: URL | undefined;
  readonly readOnly: boolean;
}
