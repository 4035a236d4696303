import type { Host } from "../../base/host.ts";
import type { Serf } from "../serf.ts";

/** The parts of a node that calls use. */
export interface CallDeps extends Pick<Host, "clock" | "metrics" | "timers"> {
  readonly serf: Serf;
  /** Runs `flush` after the present burst of calls or answers, so that they share a frame. */
  soon(flush: () => void): void;
}
