import type { SerfClient } from "../client/client.ts";

/** The calls that hold up no others on a shared connection. The rest goes through the `ConnectionPool`. */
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
