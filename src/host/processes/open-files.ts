import { readOpenFilesLimit } from "./process-limits.ts";

/** The numbers of connections that can be open at the same time. */
export interface ConnectionLimits {
  /** Authenticated RPC clients. */
  readonly clients: number;
  /** RPC clients that have not authenticated yet. */
  readonly unauthenticated: number;
  /** Streams that other members opened. */
  readonly streams: number;
  /** Clients of one plugin's server, such as the dashboard. Each plugin also has an upper limit of its own. */
  readonly ofPlugin: number;
}

/** The upper limits, if the number of open files allows them. HashiCorp Serf has no limits: see docs/reference/DIFFERENCES.md. */
const upperLimits = { clients: 4_096, unauthenticated: 64, streams: 1_024 };
/** The number of open files that are set aside for the runtime, listening sockets and the log. */
const ownFiles = 32;

/**
 * Divides the open-file limit: half for RPC clients, a quarter for other members, and a sixteenth for the clients of a
 * plugin. The rest is for this node's own streams, health checks, snapshot and event handlers. So connections from
 * outside cannot stop the node.
 */
export function shareOpenFiles(filesMax = readOpenFilesLimit() ?? Number.POSITIVE_INFINITY): ConnectionLimits {
  const free = Math.max(0, filesMax - ownFiles);
  const share = (part: number, bound: number): number => Math.max(2, Math.min(bound, Math.floor(free * part)));
  return {
    clients: share(3 / 8, upperLimits.clients),
    unauthenticated: share(1 / 8, upperLimits.unauthenticated),
    streams: share(1 / 4, upperLimits.streams),
    ofPlugin: share(1 / 16, Number.POSITIVE_INFINITY),
  };
}
