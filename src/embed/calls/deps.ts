import type { Host } from "../../base/host.ts";
import type { Serf } from "../../serf/serf.ts";

/** The parts of a node that calls and streams use. */
export interface CallDeps extends Pick<Host, "logger" | "timers"> {
  readonly serf: Serf;
  /** Reports that the program has used the node. In a test cluster, time passes only for a while after each use. */
  used(): void;
}
