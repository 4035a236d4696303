import { readOpenFilesLimit } from "../../host/processes/process-limits.ts";

/** The numbers of connections that can be open at the same time. */
export interface ConnectionLimits {
  /** Authenticated RPC clients. */
  readonly clients: number;
  /** RPC clients that have not authenticated yet. */
  readonly unauthenticated: number;
  /** Streams that other members opened. */
  readonly streams: number;
}

/** The upper limits, if the number of open files allows them. HashiCorp Serf has no limits: see docs/reference/DIFFERENCES.md. */
const upperLimits: ConnectionLimits = { clients: 4_096, unauthenticated: 64, streams: 1_024 };
/** The number of open files that are set aside for the runtime, listening sockets and the log. */
const ownFiles = 32;

/**
 * Divides the open-file limit: half for RPC clients and a quarter for other members. The rest is for this node's own
 * streams, its snapshot and its event handlers. So connections from outside cannot stop the node.
 */
export function shareOpenFiles(filesMax = readOpenFilesLimit() ?? Number.POSITIVE_INFINITY): ConnectionLimits {
  const free = Math.max(0, filesMax - ownFiles);
  const share = (part: number, bound: number): number => Math.max(2, Math.min(bound, Math.floor(free * part)));
  return {
    clients: share(3 / 8, upperLimits.clients),
    unauthenticated: share(1 / 8, upperLimits.unauthenticated),
    streams: share(1 / 4, upperLimits.streams),
  };
}
