/**
 * One request with Node's `fetch`, and what `fetch` does not tell: whether anything was sent, whether bytes still move,
 * and when the last one has arrived. These come from its option `dispatcher`. Where that has no effect, as in Bun or
 * under a mock, a request counts as sent, and ends with its headers.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import type { Host } from "../../base/host.ts";
import { type BodyStream, chunksOf, usableStreamOf } from "./request-body.ts";

/** An exchange is under way until its response has arrived whole, or has failed. Both calls can come twice. */
interface ExchangeDeps extends Pick<Host, "clock"> {
  began(exchange: HttpExchange): void;
  ended(exchange: HttpExchange): void;
}

/** The part of the interfaces of Node's HTTP client, undici, that is used here. */
interface Dispatcher {
  readonly isMockActive?: boolean | undefined;
  dispatch(options: { readonly body?: unknown }, handler: Handler): boolean;
}
type Handler = Record<string, ((...details: never[]) => unknown) | undefined>;
type Abort = (reason: Error) => void;
interface Control {
  abort: Abort;
  /** The caller does not read the response, so the server cannot send. */
  paused: boolean;
}

/** The names of a handler's methods, and the process's dispatcher, for both versions of those interfaces. */
const dialects = [
  {
    start: "onRequestStart",
    receives: ["onResponseStart", "onResponseData"],
    ends: ["onResponseEnd", "onResponseError"],
    global: Symbol.for("undici.globalDispatcher.2"),
  },
  {
    start: "onConnect",
    receives: ["onHeaders", "onData"],
    ends: ["onComplete", "onError"],
    global: Symbol.for("undici.globalDispatcher.1"),
  },
] as const;

/** A large body is written in parts, to see its progress. */
const partBytes = 64 * 1024;

export class HttpExchange {
  /** "waiting": the request has no connection yet. */
  private state: "unknown" | "waiting" | "sent" = "unknown";
  private hasReadBody = false;
  private isBodyTaken = false;
  private control: Control | undefined;
  /** Only until the headers have arrived. It holds the `Response`, whose collection must free the connection. */
  private reject: Abort | undefined;
  private cutBy: Error | undefined;
  private receivedMs: number;
  private wroteMs = Number.NEGATIVE_INFINITY;
  private hasEnded = false;
  private readonly deps: ExchangeDeps;

  constructor(deps: ExchangeDeps) {
    this.deps = deps;
    this.receivedMs = deps.clock.monotonicMs();
  }

  /** Call it once. */
  async send(url: string, init: RequestInit): Promise<Response> {
    const { body, dispatcher: own } = init as RequestInit & { readonly dispatcher?: Dispatcher };
    const isMockActive = (own ?? findDispatcher())?.isMockActive;
    const stream = usableStreamOf(init);
    const standIn = stream && ReadableStream.from(this.standIn(stream));
    const dispatcher: Dispatcher = {
      isMockActive,
      dispatch: (options, handler) => {
        const real = own ?? findDispatcher(dialects[0].start in handler)!;
        if (isMockActive || !(Symbol.asyncIterator in Object(options.body)))
          return this.dispatch(real, options, handler);
        // `fetch` keeps a copy of all that it has read of a body, so it must not read a long one itself.
        const direct = stream ? this.takeBody(stream) : body instanceof Blob ? body.stream() : undefined;
        // A wrapper of `fetch` that repeats the request must find the body used, and not empty.
        if (direct && standIn?.locked === false) void standIn.cancel();
        return this.dispatch(real, { ...options, body: this.inParts(direct ?? (options.body as BodyStream)) }, handler);
      },
    };
    const streamed = standIn && { body: standIn, duplex: "half" };
    const options = { ...init, ...streamed, ...((own ?? findDispatcher()) && { dispatcher }) };
    this.deps.began(this);
    try {
      const response = await new Promise<Response>((resolve, reject) => {
        this.reject = reject;
        fetch(url, options as RequestInit).then(resolve, reject);
      });
      if (this.state === "unknown") this.deps.ended(this);
      return response;
    } catch (error) {
      // The next attempt may need the body.
      this.isBodyTaken = true;
      this.deps.ended(this);
      throw error;
    } finally {
      this.reject = undefined;
    }
  }

  /** Returns the cause if `error` proves that the request can go to another instance. */
  whyNotSent(error: Error): Error | undefined {
    const cause = error === this.cutBy ? error : error.cause;
    const { code, message, syscall } = Object(cause);
    // `fetch` refuses some ports, such as 6000.
    const isRefused = syscall === "connect" || code === "UND_ERR_CONNECT_TIMEOUT" || message === "bad port";
    const isUnsent = this.state === "waiting" || (this.state === "unknown" && isRefused);
    return isUnsent && !this.hasReadBody && cause instanceof Error ? cause : undefined;
  }

  /** Whether a part of the request's body was written since that time. */
  hasWrittenSince(ms: number): boolean {
    return this.wroteMs >= ms;
  }

  /**
   * Makes the request or the body of its response fail, if it has no connection, or no byte has moved for `limitMs`. A
   * write only fills this machine's buffer. So it counts up to `reachedMs`, when the other machine last answered.
   */
  cutIfSilent(limitMs: number, reachedMs: number, reason: Error): void {
    const nowMs = this.deps.clock.monotonicMs();
    if (this.control?.paused) this.receivedMs = nowMs;
    const movedMs = Math.max(this.receivedMs, Math.min(this.wroteMs, reachedMs));
    if (this.state !== "waiting" && nowMs - movedMs < limitMs) return;
    this.cutBy = reason;
    this.reject?.(reason);
    this.control?.abort(reason);
  }

  /** A dispatcher refuses an invalid request at once. Later errors without a connection are about the way to the server. */
  private dispatch(real: Dispatcher, options: { readonly body?: unknown }, handler: Handler): boolean {
    this.watch(handler);
    const takesMore = real.dispatch(options, handler);
    if (this.hasEnded && this.state === "waiting") this.state = "unknown";
    return takesMore;
  }

  private watch(handler: Handler): void {
    const dialect = dialects.find(({ start }) => typeof handler[start] === "function");
    if (dialect === undefined) return;
    this.state = "waiting";
    this.hasEnded = false;
    // After the status 421, `fetch` sends the request again.
    this.deps.began(this);
    follow(handler, dialect.start, (control: Abort | Control) => {
      this.control = typeof control === "function" ? { abort: control, paused: false } : control;
      if (this.cutBy === undefined) this.state = "sent";
      else this.control.abort(this.cutBy);
    });
    if (dialect.start === "onConnect") this.watchPauses(handler);
    for (const name of [dialect.start, ...dialect.receives])
      follow(handler, name, () => {
        this.receivedMs = this.deps.clock.monotonicMs();
      });
    for (const name of dialect.ends)
      follow(handler, name, () => {
        this.hasEnded = true;
        this.deps.ended(this);
      });
  }

  /** The older handler pauses a response by returning false, and goes on by a function that comes with the headers. */
  private watchPauses(handler: Handler): void {
    const setPaused = (paused: boolean): void => {
      if (this.control !== undefined) this.control.paused = paused;
    };
    const { onHeaders } = handler;
    handler["onHeaders"] = function (this: Handler, status, headers, resume: () => void, ...others) {
      const goOn = (): void => {
        setPaused(false);
        resume();
      };
      return onHeaders?.call(this, status, headers, goOn as never, ...others);
    };
    follow(handler, "onData", (_, result) => setPaused(result === false));
  }

  private async *inParts(body: BodyStream): BodyStream {
    for await (const chunk of body) {
      let rest = chunk;
      for (; rest instanceof Uint8Array && rest.length > partBytes; rest = rest.subarray(partBytes)) {
        yield rest.subarray(0, partBytes);
        this.wroteMs = this.deps.clock.monotonicMs();
      }
      yield rest;
      this.wroteMs = this.deps.clock.monotonicMs();
    }
  }

  /** Only one reader gets the body. It reads nothing before it has a connection. */
  private takeBody(body: BodyStream): BodyStream | undefined {
    if (this.isBodyTaken) return undefined;
    this.isBodyTaken = true;
    return this.read(body);
  }

  private async *read(body: BodyStream): BodyStream {
    if (this.cutBy !== undefined) throw this.cutBy;
    this.hasReadBody = true;
    yield* chunksOf(body);
  }

  /** The body for `fetch`. It is empty if the dispatcher has taken the real one by then. */
  private async *standIn(body: BodyStream): BodyStream {
    await nextTurn();
    const taken = this.takeBody(body);
    if (taken !== undefined) yield* this.inParts(taken);
  }
}

/** Returns the dispatcher of the process for one of the interfaces, by default for that of Node's `fetch`. */
function findDispatcher(isNewer = Number.parseInt(process.versions["undici"] ?? "", 10) >= 8): Dispatcher | undefined {
  // Node loads its HTTP client at the first use.
  void Response;
  const globals = globalThis as Record<symbol, Dispatcher | undefined>;
  const [newer, older] = dialects.map(({ global }) => globals[global]);
  return isNewer ? (newer ?? older) : (older ?? newer);
}

/** Calls `listener` after a method of the handler. */
function follow<Detail>(handler: Handler, name: string, listener: (detail: Detail, result: unknown) => void): void {
  const method = handler[name];
  handler[name] = function (this: Handler, ...details: never[]) {
    const result = method?.apply(this, details);
    listener(details[0] as Detail, result);
    return result;
  };
}
