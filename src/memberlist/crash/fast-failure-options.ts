import { boolean, durationMs, integer, option } from "../../base/options/options.ts";

const minuteMs = 60_000;

/** The options of `CrashDetector`. Defaults are those of the profile "lan". */
export const fastFailureOptions = {
  fastFailure: option(
    boolean(),
    true,
    "Marks a member as failed about 1 second after its process ended, if its host refuses connections. Other members must confirm that they cannot reach it. Requires probes, and pings over TCP.",
  ),
  fastFailureIntervalMs: option(
    durationMs(0, minuteMs),
    0,
    "Time between pings to each watched member that keeps no TCP connection, such as a HashiCorp agent. With 0, there are no such pings, and the next regular probe detects that its process ended. Other values below 50ms count as 50ms.",
  ),
  fastFailureWatchers: option(
    integer(0, 32),
    4,
    "Number of other members that watch each member. With 0, the next regular probe detects that a process ended.",
  ),
  fastFailureStreams: option(
    boolean(),
    true,
    "Keeps a TCP connection to each watched member. Its kernel closes the connection when the process ends. If it is off, the next ping detects this.",
  ),
  fastFailureDwellMs: option(
    durationMs(1_000, 10 * minuteMs),
    1_000,
    "How long a member's host must refuse connections before the member is marked as failed. Raise it if processes restart within seconds and this should not count as a failure.",
  ),
  fastFailureConfirmations: option(
    integer(1, 16),
    2,
    "How many other members must confirm that they cannot reach a member. In a cluster of three, one is enough. With two members, fast failure detection is off.",
  ),
  fastFailureTruceMs: option(
    durationMs(0, 24 * 60 * minuteMs),
    10 * minuteMs,
    "How long fast failure detection skips a member after a false report. A report is false if the member refutes it before ordinary timeouts would have marked it as failed.",
  ),
};
