import type { SerfClient } from "../client/client.ts";

/** The client's calls that can share one connection, as they delay no other call. The rest use `ConnectionPool`. */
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
  | "runResult"
  | "stats"
  | "stopRun"
  | "telemetry"
>;
