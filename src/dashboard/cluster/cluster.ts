import type { SerfClient } from "../../client/client.ts";

/** The client's calls that delay no other call, and so can share one connection. The rest use `ConnectionPool`. */
export type Cluster = Pick<
  SerfClient,
  | "coordinate"
  | "deploy"
  | "events"
  | "listRuns"
  | "members"
  | "monitor"
  | "query"
  | "run"
  | "runner"
  | "runResult"
  | "stats"
  | "stopRun"
  | "telemetry"
>;
