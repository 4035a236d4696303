import type { CheckerFactory } from "./checker.ts";

/** Timers may fire for this long after a shutdown: the simulated disk uses them to finish the last snapshot writes. */
const lastWriteMs = 20;

/** Checks that no timer of a node fires later than the node's shutdown. */
export const timers: CheckerFactory = {
  name: "timers",
  create: (_, report) => ({
    name: "timers",
    turned(node) {
      const { endedMs, host } = node;
      if (endedMs === undefined || host.process.cause !== "timer" || host.resumedMs > endedMs) return;
      const lateMs = host.clock.monotonicMs() - endedMs;
      if (lateMs > lastWriteMs) report(`ran a timer ${Math.round(lateMs)} ms after its shutdown`, node);
    },
  }),
};
