import type { SerfClient } from "../client/client.ts";

/** The calls that agents answer at once, which share one connection. All others go through the `ConnectionPool`. */
export type Cluster = Pick<
  SerfClient,
  "coordinate" | "events" | "members" | "monitor" | "query" | "stats" | "telemetry"
>;
