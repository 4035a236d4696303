import type { Host } from "../../base/host.ts";
import type { Serf } from "../serf.ts";

export interface CallDeps extends Pick<Host, "clock" | "metrics" | "timers"> {
  readonly serf: Serf;
  /** Runs `flush` after the present burst of calls or answers, so that the burst shares a frame. */
  soon(flush: () => void): void;
}
