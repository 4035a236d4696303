/**
 * Sends one request with Node's `fetch`, and tracks what `fetch` does not report: whether anything was sent, whether
 * bytes still move, and when the last byte has arrived. The option `dispatcher` of `fetch` provides these facts. In Bun
 * or under a mock, that option has no effect. A request then counts as sent, and as ended once response headers arrive.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import type { Host } from "../../base/host.ts";
import { tieBodyToResponse } from "./kept-body.ts";
import { type BodyStream, chunksOf, usableStreamOf } from "./request-body.ts";

/** An exchange ends when it fails or its whole response has arrived. `began` and `ended` can be called repeatedly. */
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
  /** True while the caller does not read the response. The server then cannot send more. */
  paused: boolean;
}

/** For undici's newer and older interface: the names of a handler's methods, and the key of the global dispatcher. */
const undiciInterfaces = [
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

/** A large request body is written in parts of this size, so that the upload's progress can be tracked. */
const partBytes = 64 * 1024;

export class HttpExchange {
  /** "waiting": the request has no connection yet. */
  private state: "unknown" | "waiting" | "sent" = "unknown";
  private hasReadBody = false;
  private isBodyTaken = false;
  private control: Control | undefined;
  /**
   * Rejects the promise of `send`. This field is cleared when the headers arrive, because it refers to that promise,
   * and so to the `Response`. If the program drops the `Response`, garbage collection must free it and its
   * connection.
   */
  private reject: Abort | undefined;
  private abortReason: Error | undefined;
  private receivedMs: number;
  private wroteMs = Number.NEGATIVE_INFINITY;
  private hasEnded = false;
  private readonly deps: ExchangeDeps;

  constructor(deps: ExchangeDeps) {
    this.deps = deps;
    this.receivedMs = deps.clock.monotonicMs();
  }

  /** Sends the request. Call it only once for an exchange. */
  async send(url: string, init: RequestInit): Promise<Response> {
    const { body, dispatcher: own } = init as RequestInit & { readonly dispatcher?: Dispatcher };
    const isMockActive = (own ?? findDispatcher())?.isMockActive;
    const stream = usableStreamOf(init);
    const placeholder = stream && ReadableStream.from(this.createPlaceholderBody(stream));
    const dispatcher: Dispatcher = {
      isMockActive,
      dispatch: (options, handler) => {
        const real = own ?? findDispatcher(undiciInterfaces[0].start in handler)!;
        if (isMockActive || !(Symbol.asyncIterator in Object(options.body)))
          return this.dispatch(real, options, handler);
        // Pass a stream or blob directly to the dispatcher. `fetch` keeps a copy of all that it has read of a body, so
        // a large upload would fill the memory.
        const direct = stream ? this.takeBody(stream) : body instanceof Blob ? body.stream() : undefined;
        // Cancel the placeholder that `fetch` got as its body, which marks it as used. A wrapper of `fetch` that
        // retries the request then fails, instead of sending the empty placeholder.
        if (direct && placeholder?.locked === false) void placeholder.cancel();
        return this.dispatch(
          real,
          { ...options, body: this.splitIntoParts(direct ?? (options.body as BodyStream)) },
          handler,
        );
      },
    };
    const streamed = placeholder && { body: placeholder, duplex: "half" };
    const options = { ...init, ...streamed, ...((own ?? findDispatcher()) && { dispatcher }) };
    this.deps.began(this);
    try {
      const response = await new Promise<Response>((resolve, reject) => {
        this.reject = reject;
        fetch(url, options as RequestInit).then(resolve, reject);
      });
      if (this.state === "unknown") this.deps.ended(this);
      else tieBodyToResponse(response);
      return response;
    } catch (error) {
      // Keeps this exchange from reading the body later, because the next attempt may need it.
      this.isBodyTaken = true;
      this.deps.ended(this);
      throw error;
    } finally {
      this.reject = undefined;
    }
  }

  /** Returns the cause of `error` if the request was certainly not sent, so that it can go to another instance. */
  whyNotSent(error: Error): Error | undefined {
    const cause = error === this.abortReason ? error : error.cause;
    const { code, message, syscall } = Object(cause);
    // "bad port" is the error of `fetch` for ports that it refuses to connect to, such as 6000.
    const isRefused = syscall === "connect" || code === "UND_ERR_CONNECT_TIMEOUT" || message === "bad port";
    const isUnsent = this.state === "waiting" || (this.state === "unknown" && isRefused);
    return isUnsent && !this.hasReadBody && cause instanceof Error ? cause : undefined;
  }

  /** Whether a part of the request's body was written at or after the monotonic time `ms`. */
  hasWrittenSince(ms: number): boolean {
    return this.wroteMs >= ms;
  }

  /**
   * Aborts the exchange with `reason` if it has no connection yet, or if no byte has been transferred for `limitMs`.
   * `reachedMs` is when the other machine last answered a probe. A write after that time does not count as a transfer,
   * because it may only have filled this machine's send buffer.
   */
  abortIfSilent(limitMs: number, reachedMs: number, reason: Error): void {
    const nowMs = this.deps.clock.monotonicMs();
    if (this.control?.paused) this.receivedMs = nowMs;
    const movedMs = Math.max(this.receivedMs, Math.min(this.wroteMs, reachedMs));
    if (this.state !== "waiting" && nowMs - movedMs < limitMs) return;
    this.abortReason = reason;
    this.reject?.(reason);
    this.control?.abort(reason);
  }

  /**
   * Passes the request to the real dispatcher. An immediate error means that the request is invalid, so it must not
   * count as a failure to connect. A later error without a connection means that the server cannot be reached.
   */
  private dispatch(real: Dispatcher, options: { readonly body?: unknown }, handler: Handler): boolean {
    this.trackProgress(handler);
    const takesMore = real.dispatch(options, handler);
    if (this.hasEnded && this.state === "waiting") this.state = "unknown";
    return takesMore;
  }

  private trackProgress(handler: Handler): void {
    const dialect = undiciInterfaces.find(({ start }) => typeof handler[start] === "function");
    if (dialect === undefined) return;
    this.state = "waiting";
    this.hasEnded = false;
    // Register the exchange again, because it may have ended once already: after the status 421, `fetch` sends the
    // request a second time.
    this.deps.began(this);
    afterHandlerMethod(handler, dialect.start, (control: Abort | Control) => {
      this.control = typeof control === "function" ? { abort: control, paused: false } : control;
      if (this.abortReason === undefined) this.state = "sent";
      else this.control.abort(this.abortReason);
    });
    if (dialect.start === "onConnect") this.watchPauses(handler);
    for (const name of [dialect.start, ...dialect.receives])
      afterHandlerMethod(handler, name, () => {
        this.receivedMs = this.deps.clock.monotonicMs();
      });
    for (const name of dialect.ends)
      afterHandlerMethod(handler, name, () => {
        this.hasEnded = true;
        this.deps.ended(this);
      });
  }

  /**
   * Tracks `paused` for undici's older interface. There, a handler pauses the response by returning false from
   * `onData`, and resumes it with a function that `onHeaders` receives.
   */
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
    afterHandlerMethod(handler, "onData", (_, result) => setPaused(result === false));
  }

  private async *splitIntoParts(body: BodyStream): BodyStream {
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

  /** Returns the body to the first caller, and undefined to later ones. Nothing is read until there is a connection. */
  private takeBody(body: BodyStream): BodyStream | undefined {
    if (this.isBodyTaken) return undefined;
    this.isBodyTaken = true;
    return this.read(body);
  }

  private async *read(body: BodyStream): BodyStream {
    if (this.abortReason !== undefined) throw this.abortReason;
    this.hasReadBody = true;
    yield* chunksOf(body);
  }

  /** The body that `fetch` gets in place of the real stream. Empty if the dispatcher takes the real stream first. */
  private async *createPlaceholderBody(body: BodyStream): BodyStream {
    await nextTurn();
    const taken = this.takeBody(body);
    if (taken !== undefined) yield* this.splitIntoParts(taken);
  }
}

/** Returns undici's global dispatcher for its newer or older interface, by default the one that Node's `fetch` uses. */
function findDispatcher(isNewer = Number.parseInt(process.versions["undici"] ?? "", 10) >= 8): Dispatcher | undefined {
  // Reading `Response` makes Node load its HTTP client, which sets the global dispatcher.
  void Response;
  const globals = globalThis as Record<symbol, Dispatcher | undefined>;
  const [newer, older] = undiciInterfaces.map(({ global }) => globals[global]);
  return isNewer ? (newer ?? older) : (older ?? newer);
}

/** Wraps a method of the handler, so that `listener` runs after it with its first argument and its result. */
function afterHandlerMethod<Detail>(
  handler: Handler,
  name: string,
  listener: (detail: Detail, result: unknown) => void,
): void {
  const method = handler[name];
  handler[name] = function (this: Handler, ...details: never[]) {
    const result = method?.apply(this, details);
    listener(details[0] as Detail, result);
    return result;
  };
}
