/**
 * The snapshot file: lines of text, of which later ones replace earlier ones. HashiCorp Serf can read it, and takes the
 * lines with # for comments.
 *
 *     alive: NAME ADDRESS        member, at an address that may be joined
 *     not-alive: NAME
 *     # failed: NAME ADDRESS     not alive, but not known to have left either
 *     clock: 7                   the newest Lamport times seen, of membership, user events and queries
 *     event-clock: 3
 *     query-clock: 1
 *     # event: 3 2166136261      a reported user event: its Lamport time and its hash
 *     # present: AT SINCE TIME   the node was in its cluster: see `Presence`. "# present: no" withdraws such a line
 *     leave                      this node left on purpose
 */

import { hasStrayBytes, utf8Decode, utf8Length } from "../../base/bytes.ts";
import { decodeText } from "../../base/text/text-encoding.ts";
import type { Presence } from "../events/catch-up.ts";
import { ReportedEvents } from "../events/reported-events.ts";

/** Where members were last reachable, as "10.0.0.1:7946", by name. */
type Addresses = Map<string, string>;

export interface SnapshotState {
  readonly alive: Addresses;
  readonly failed: Addresses;
  clock: number;
  eventClock: number;
  queryClock: number;
  reported: ReportedEvents;
  presence: Presence | undefined;
}

export interface ReadSnapshot {
  readonly state: SnapshotState;
  /**
   * True if the last line has no line feed, because the process or the machine stopped while writing it, or an editor
   * changed the file. The line is ignored, and the whole file must be rewritten before lines are added.
   */
  readonly isTorn: boolean;
  /** The last line, if it has no line feed. */
  readonly cutLine?: string;
  /** True if the file records this node's leave, and that leave removed other members from `state`. */
  readonly hadLeftMembers?: true;
  /** The problems in the file, each as one line for the log. */
  readonly warnings: readonly string[];
}

export const snapshotLine = {
  alive: (name: string, address: string) => `alive: ${name} ${address}\n`,
  failed: (name: string, address: string) => `not-alive: ${name}\n# failed: ${name} ${address}\n`,
  gone: (name: string) => `not-alive: ${name}\n`,
  clock: (time: number) => `clock: ${time}\n`,
  eventClock: (time: number) => `event-clock: ${time}\n`,
  queryClock: (time: number) => `query-clock: ${time}\n`,
  event: (time: number, hash: number) => `# event: ${time} ${hash}\n`,
  present: (last: Presence | undefined) =>
    `# present: ${last === undefined ? "no" : `${last.atMs} ${last.sinceMs} ${last.sinceTime}`}\n`,
  leave: "leave\n",
} as const;

export function emptySnapshot(): SnapshotState {
  const clocks = { clock: 0, eventClock: 0, queryClock: 0 };
  return { alive: new Map(), failed: new Map(), ...clocks, reported: new ReportedEvents(), presence: undefined };
}

/** Returns the shortest file for this state. */
export function renderSnapshot(state: SnapshotState, hasLeft: boolean): string {
  const lines: string[] = [];
  for (const [name, address] of state.alive) lines.push(snapshotLine.alive(name, address));
  for (const [name, address] of state.failed) lines.push(snapshotLine.failed(name, address));
  lines.push(snapshotLine.clock(state.clock));
  const events = [...state.reported.all].map(({ time, hash }) => snapshotLine.event(time, hash));
  if (events.length > 0) lines.push(snapshotLine.eventClock(state.reported.floorTime), ...events);
  lines.push(snapshotLine.eventClock(state.eventClock));
  lines.push(snapshotLine.queryClock(state.queryClock));
  if (state.presence !== undefined) lines.push(snapshotLine.present(state.presence));
  if (hasLeft) lines.push(snapshotLine.leave);
  return lines.join("");
}

/**
 * Detects a keyring, tags or configuration file, which a snapshot must not overwrite. No snapshot line begins like
 * JSON.
 */
export function isJson(bytes: Uint8Array): boolean {
  return /^[\s\ufeff]*[[{]/.test(utf8Decode(bytes.subarray(0, 64)));
}

/**
 * Reads all valid lines, and returns warnings for the others. A leave removes all lines before it, unless
 * `keepsOnLeave`.
 */
export function readSnapshot(bytes: Uint8Array, keepsOnLeave: boolean): ReadSnapshot {
  const decoded = decodeText(bytes);
  const text = "text" in decoded ? decoded.text : utf8Decode(bytes);
  const lines = text.split(text.includes("\n") ? "\n" : /\r/);
  const last = lines.pop()!;
  // Accept "leave" without a line feed. It is the only line that cannot be the cut-off start of a longer one.
  if (last === "leave") lines.push(last);
  const isCut = last !== "leave" && last.trim() !== "" && !last.includes("\0");
  const state = emptySnapshot();
  const warnings = new Warnings();
  let hadLeftMembers = false;
  if (text.includes("\0")) warnings.add("The snapshot has zero bytes, as a power failure leaves them");
  for (const line of lines) {
    const whole = afterZeros(line);
    if (whole === undefined || whole.trim() === "") continue;
    if (hasStrayBytes(whole)) warnings.add(`Snapshot line is not UTF-8: ${whole}`);
    else if (whole.trimEnd() === "leave") hadLeftMembers = readLeave(state, keepsOnLeave);
    else warnings.add(readLine(state, whole));
  }
  const isClean = last === "" && utf8Length(text) === bytes.length && !/\0|\r\n|\r$/.test(text);
  return {
    state,
    isTorn: !isClean,
    ...(isCut ? { cutLine: last } : {}),
    ...(hadLeftMembers && { hadLeftMembers }),
    warnings: warnings.list(),
  };
}

const warningsMax = 10;

/** Limits the warnings, because a file that is not a snapshot would fill the log. */
class Warnings {
  private readonly kept: string[] = [];
  private count = 0;

  add(warning: string | undefined): void {
    if (warning === undefined) return;
    this.count += 1;
    if (this.count <= warningsMax) this.kept.push(warning);
  }

  list(): readonly string[] {
    const more = this.count - this.kept.length;
    return more === 0 ? this.kept : [...this.kept, `Not read: ${more} more snapshot lines`];
  }
}

/**
 * Returns the usable part of a line that may have zero bytes from a power failure. Text after the zeros is kept only if
 * it is an "alive" line, which a restarted agent writes first. Any other text could be the end of a lost line.
 */
function afterZeros(line: string): string | undefined {
  const end = line.lastIndexOf("\0");
  if (end === -1) return line;
  const rest = line.slice(end + 1);
  return rest.startsWith("alive: ") ? rest : undefined;
}

/** Applies a "leave" line, which clears the state. Returns true if that removed members other than the node itself. */
function readLeave(state: SnapshotState, keepsOnLeave: boolean): boolean {
  if (keepsOnLeave) return false;
  const hadMembers = state.alive.size > 1;
  Object.assign(state, emptySnapshot());
  return hadMembers;
}

const linePattern = /^(alive|not-alive|# failed|# event|# present|clock|event-clock|query-clock|coordinate): (.*)$/s;

/** Detects two lines that have run together. That happens if an agent appends to a file whose last line was cut off. */
const joinedLines = /(alive|failed|clock): /;

/** Applies one line to `state`. Returns a warning if the line is invalid. */
function readLine(state: SnapshotState, line: string): string | undefined {
  const [, kind, given = ""] = linePattern.exec(line) ?? [];
  if (kind !== "coordinate" && joinedLines.test(given)) return `Damaged snapshot line: ${line}`;
  const value = given.trimEnd();
  switch (kind) {
    case "alive":
      return readAddress(value, line, (name, address) => {
        state.alive.set(name, address);
        state.failed.delete(name);
      });
    case "# failed":
      // HashiCorp Serf treats these lines as comments. One that does not parse may be a real comment, so do not warn.
      readAddress(value, line, (name, address) => {
        state.failed.set(name, address);
        state.alive.delete(name);
      });
      return undefined;
    case "not-alive":
      // Trailing spaces may belong to the name, or come from an editor. So try the name with them, and then without.
      for (const name of [given, value]) if (state.alive.delete(name) || state.failed.delete(name)) break;
      return undefined;
    case "clock":
      return readTime(value, "clock time", (time) => {
        state.clock = time;
      });
    case "event-clock":
      return readTime(value, "event clock time", (time) => {
        state.eventClock = time;
        // HashiCorp Serf and older releases list no events, so it is not known which ones they have reported.
        if (time > state.reported.newestTime) state.reported.addAllUntil(time);
      });
    case "# event": {
      const [time, hash] = readNumbers(value);
      if (time !== undefined && hash !== undefined) state.reported.add(time, hash);
      return undefined;
    }
    case "# present": {
      const [atMs = 0, sinceMs = 0, sinceTime] = readNumbers(value);
      state.presence = sinceTime === undefined ? undefined : { atMs, sinceMs, sinceTime };
      return undefined;
    }
    case "query-clock":
      return readTime(value, "query clock time", (time) => {
        state.queryClock = time;
      });
    case "coordinate":
      return undefined;
    default:
      return line.startsWith("#") ? undefined : `Unrecognized snapshot line: ${line}`;
  }
}

const addressPattern = /^(\[[^[\]\s]+\]|[^:[\]\s]+):\d{1,5}$/;

/** Names may hold spaces, addresses do not. */
function readAddress(value: string, line: string, take: (name: string, address: string) => void): string | undefined {
  const space = value.lastIndexOf(" ");
  const address = value.slice(space + 1);
  if (space === -1 || !addressPattern.test(address)) return `Failed to parse address: ${line}`;
  take(value.slice(0, space), address);
  return undefined;
}

function readTime(value: string, what: string, take: (time: number) => void): string | undefined {
  const time = /^\d+$/.test(value) ? Number(value) : Number.NaN;
  if (!Number.isSafeInteger(time)) return `Failed to convert ${what}: ${value}`;
  take(time);
  return undefined;
}

/** Returns an empty list unless all words are whole numbers, because the line may be a real comment. */
function readNumbers(value: string): readonly number[] {
  const numbers = /^\d+( \d+)*$/.test(value) ? value.split(" ").map(Number) : [];
  return numbers.every(Number.isSafeInteger) ? numbers : [];
}
