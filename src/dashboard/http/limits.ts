/** The HTTP server's limits on requests and connections. Tests use smaller numbers. */
export interface Limits {
  /** Bytes in a request's body. The largest payload that Serf can be configured for has 9 KB. */
  readonly bodyBytesMax: number;
  /** Bytes in a request line and its headers. */
  readonly headerBytesMax: number;
  /** Connections at the same time. Any further connection is closed. */
  readonly connectionsMax: number;
  /** Open streams of events, logs and query answers at the same time. */
  readonly streamsMax: number;
  /** Requests per second to one route, from all clients. Clients without the token share a separate, equal quota. */
  readonly requestsPerSecond: number;
  /** The burst size of the rate limit: how many requests can come at once after a pause. */
  readonly requestsAtOnceMax: number;
  /** A client that reads nothing of a response for this time is disconnected. */
  readonly stalledMsMax: number;
}

export const limitsDefault: Limits = {
  bodyBytesMax: 65_536,
  headerBytesMax: 16_384,
  connectionsMax: 256,
  streamsMax: 64,
  requestsPerSecond: 100,
  requestsAtOnceMax: 200,
  stalledMsMax: 60_000,
};

/**
 * How the dashboard reconnects to its agent. The times are short, so that requests wait only briefly while the agent
 * restarts, and events resume soon after it is back.
 */
export const reconnect = { callWaitMs: 1_000, delayMaxMs: 1_000 };
