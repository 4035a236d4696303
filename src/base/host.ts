/**
 * The interface between the protocol code and the outside world.
 *
 * `wire`, `memberlist`, `coordinate` and `serf` are synchronous state machines. Data arrives or a timer fires, a call
 * runs to completion, and its effects go through the given `Host`. The same code therefore runs on real sockets
 * (`src/host`) and in a simulated network with virtual time (`src/simulator`).
 */

import type { Endpoint } from "./address.ts";

/** The outside world of one node. A host serves exactly one node. */
export interface Host {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly transport: Transport;
  readonly resolver: Resolver;
  readonly storage: Storage;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export interface Clock {
  /** Milliseconds from an arbitrary start, with a fraction. Never goes back. Use it for durations. */
  monotonicMs(): number;
  /** Milliseconds since 1970-01-01 UTC. Can jump. Use it for times that people read and for files. */
  wallMs(): number;
}

export interface Timers {
  /**
   * Calls `fire` once, `delayMs` (at least 0) from now, never synchronously. Timers due at the same time fire in the
   * order in which they were started.
   */
  after(delayMs: number, fire: () => void): Timer;
}

export interface Timer {
  /** Stops the timer. Has no effect if the timer has fired or was cancelled. */
  cancel(): void;
}

export interface Random {
  /** Returns a uniform integer in [0, bound). `bound` is an integer in [1, 2^32]. */
  below(bound: number): number;
  /** Returns a uniform number in [0, 1). */
  fraction(): number;
  /** Fills `target` with random bytes that are safe for nonces, and returns it. */
  fill(target: Uint8Array): Uint8Array;
}

/** Packets and streams between nodes. */
export interface Transport {
  /** The address this node listens on, for packets and streams. The port is the one that was actually bound. */
  readonly bound: Endpoint;
  /** @internal The port for join addresses that have none. The default is the port of `bound`. */
  seedPort?: number;
  /** The number of incoming streams that can be open at once, if there is a limit. */
  readonly acceptedStreamsMax?: number;
  /** True while packets queue up at this machine's network link. The node then holds back bursts, but not probes. */
  readonly isCongested?: boolean;
  /** @internal Whether the address is that of a container on this machine, so that its packets avoid the link. */
  isOwnContainer?(address: string): boolean;
  /** @internal Whether the address is this machine's. A simulated network omits it, because no stranger reaches that. */
  isOwnAddress?(address: string): boolean;
  /** Starts delivery. Call it once. Nothing is delivered before this call. */
  listen(receiver: TransportReceiver): void;
  /**
   * Sends one packet, best effort. The packet can be lost. A local failure (no route, too large for the network) is
   * counted and reported to `TransportReceiver.packetFailed`. The transport owns the bytes after the call.
   */
  sendPacket(to: Endpoint, packet: Uint8Array): void;
  /**
   * Opens a stream. Later, never synchronously, it calls `handler.opened` or `handler.closed`. If there is no
   * connection after `timeoutMs`, it calls `closed` with kind "timeout".
   */
  openStream(to: Endpoint, timeoutMs: number, handler: StreamHandler): Stream;
  /** Stops delivery, closes every stream and the sockets. */
  close(): void;
}

export interface TransportReceiver {
  /** `packet` belongs to the receiver. `atMs` is the monotonic time of arrival. */
  receivePacket(from: Endpoint, packet: Uint8Array, atMs: number): void;
  /** Accepts a stream that a peer opened, and returns its handler. */
  acceptStream(stream: Stream): StreamHandler;
  /** Reports that a packet could not be sent, or that the receiving host has no listener on that port. */
  packetFailed(to: Endpoint, failure: TransportFailure): void;
  /**
   * Returns the addresses of all members, including those marked as failed. When packets arrive faster than they can be
   * processed, the transport reads the packets of members first.
   */
  allMembers?(): readonly Endpoint[];
}

/** An ordered, reliable byte stream. Writing has no effect after `end` or after the stream has closed. */
export interface Stream {
  readonly remote: Endpoint;
  /** Bytes passed to `write` that have not been sent yet. */
  readonly pendingBytes: number;
  write(bytes: Uint8Array): void;
  /** Writes the parts in order, like `write` of their concatenation, but without copying them into one array. */
  writeParts?(parts: readonly Uint8Array[]): void;
  /** Ends this direction after all written bytes are sent. The other direction stays open. */
  end(): void;
  /**
   * Marks a stream that stays open for a long time without data. Such a stream does not keep the process running. The
   * system checks the other host regularly, and closes the stream if that host is unreachable.
   */
  stayIdle(): void;
  /**
   * Closes the stream immediately and discards unsent bytes. `handler` is not called again. The peer sees an early end
   * of the stream, and a reset if it continues to send.
   */
  destroy(): void;
}

/**
 * Called in this order: `opened` (outgoing streams only), `received` any number of times, `ended` at most once,
 * `closed` once.
 */
export interface StreamHandler {
  opened(): void;
  received(bytes: Uint8Array): void;
  /** The peer has ended its direction of the stream. */
  ended(): void;
  /** The stream is closed. `failure` is absent if both sides had ended it. No method is called afterwards. */
  closed(failure?: TransportFailure): void;
}

/**
 * The reason why a packet or stream failed:
 * - `refused`: the peer's host is up, but no process listens on that port.
 * - `timeout`: no answer in time.
 * - `reset`: the peer aborted an open stream.
 * - `unreachable`: the network or this host could not send.
 */
export interface TransportFailure {
  readonly kind: "refused" | "timeout" | "reset" | "unreachable";
  /** The reason, for the log and the caller of a join: Go's error text if there is one, otherwise the system's. */
  readonly detail: string;
}

export interface Resolver {
  /** Looks up a host name's IPv4 and IPv6 addresses. Calls `done` once, never synchronously. `error` is a message. */
  resolve(hostName: string, done: (result: { addresses: readonly string[] } | { error: string }) => void): void;
  /**
   * Looks up the SRV records of a service, such as "_serf._tcp.example.org". It returns at most 16 targets, best first,
   * each with all its addresses. `done` is called once, never synchronously. `error` is a message.
   */
  resolveService(service: string, done: (result: { endpoints: readonly Endpoint[] } | { error: string }) => void): void;
  /**
   * Runs the command of a seed `exec=COMMAND`, unless its last result is younger than `ageMsMax`. Returns false, and
   * does nothing, if the agent's configuration does not have this seed.
   * @internal
   */
  resolveCommand?(seed: string, ageMsMax: number, done: Parameters<Resolver["resolveService"]>[1]): boolean;
}

/** Files on this machine that outlive the process. */
export interface Storage {
  /**
   * Opens a file and reads all of it. Creates an empty file if there is none. The call blocks, so make it before the
   * node joins a cluster. `error` is a message that contains the path.
   */
  open(path: string): OpenedFile | { readonly error: string };
}

export interface OpenedFile {
  readonly file: StoredFile;
  readonly content: Uint8Array;
}

/** `error` is a message for the log. It is absent if the operation succeeded. */
export type StorageDone = (error?: string) => void;

/**
 * Operations on one file run in the order of the calls. Each `done` is called once, never synchronously. The file owns
 * the bytes after the call.
 */
export interface StoredFile {
  /**
   * Appends bytes. When `done` is called, they survive the end of this process, but not a power failure. After an
   * error, the file may contain none, some or all of them.
   */
  append(bytes: Uint8Array, done: StorageDone): void;
  /**
   * @internal Removes a line feed at the end of the file, to show a later reader that the file is incomplete. That needs
   * no free space, so it works after a failed append.
   */
  cutLastLine?(): void;
  /** Makes all appended bytes survive a power failure. */
  sync(done: StorageDone): void;
  /**
   * Atomically replaces the whole content. A reader finds either the old or the new content, even after a power failure
   * or an error. When `done` is called, the new content survives a power failure.
   */
  replace(bytes: Uint8Array, done: StorageDone): void;
}

/** The log levels, from the least to the most severe. The error level is spelled "ERR", as in HashiCorp Serf. */
export type LogLevel = "TRACE" | "DEBUG" | "INFO" | "WARN" | "ERR";

/**
 * A message starts with its subsystem's prefix, such as "serf: " or "memberlist: ". HashiCorp Serf's users search for
 * these prefixes.
 */
export interface Logger {
  /** False if a message of this level is discarded. Check it before you build an expensive message. */
  enabled(level: LogLevel): boolean;
  /** Logs one message without a line end. Must not throw. */
  log(level: LogLevel, message: string): void;
}

/** Metrics have the dotted names that HashiCorp Serf sends to statsd: "memberlist.udp.sent", "serf.queue.Event". */
export interface Metrics {
  /** Adds `by` to a counter. The default is 1. */
  increment(name: string, by?: number): void;
  /** Sets the current value of a gauge. */
  gauge(name: string, value: number): void;
  /** Adds a sample to a distribution. Times are in milliseconds. */
  sample(name: string, value: number): void;
}
