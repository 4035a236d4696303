/**
 * One request with Node's `fetch`, and what `fetch` does not tell: whether anything was sent, and when the last byte of
 * the response has arrived. Both come from its option `dispatcher`. Where that has no effect, as in Bun or under a mock,
 * a request counts as sent, and ends with its headers.
 */

import { setImmediate as nextTurn } from "node:timers/promises";

/** The part of the interfaces of Node's HTTP client, undici, that is used here. */
interface Dispatcher {
  readonly isMockActive?: boolean | undefined;
  dispatch(options: object, handler: Handler): boolean;
}
type Handler = Record<string, ((...details: never[]) => unknown) | undefined>;
type Abort = (reason: Error) => void;
type Body = AsyncIterable<Uint8Array | string>;

/** The names of a handler's methods, and the process's dispatcher, for both versions of those interfaces. */
const dialects = [
  {
    start: "onRequestStart",
    ends: ["onResponseEnd", "onResponseError"],
    global: Symbol.for("undici.globalDispatcher.2"),
  },
  { start: "onConnect", ends: ["onComplete", "onError"], global: Symbol.for("undici.globalDispatcher.1") },
] as const;

export class HttpExchange {
  readonly response: Promise<Response>;
  /** "waiting": the request has no connection yet. */
  private state: "unknown" | "waiting" | "sent" = "unknown";
  private hasReadBody = false;
  private isBodyTaken = false;
  private abort: Abort | undefined;
  private reject: Abort = () => undefined;
  private cutBy: Error | undefined;

  /** `ended` is called when the response has arrived whole, or has failed. It can be called twice. */
  constructor(url: string, init: RequestInit, ended: () => void) {
    const { body, dispatcher: own } = init as RequestInit & { readonly dispatcher?: Dispatcher };
    const stream = Symbol.asyncIterator in Object(body) ? (body as Body) : undefined;
    const dispatcher: Dispatcher = {
      isMockActive: (own ?? findDispatcher())?.isMockActive,
      dispatch: (options, handler) => {
        this.watch(handler, ended);
        // `fetch` keeps a copy of all that it has read of a body, so it must not read a long one itself.
        const direct = stream ? this.takeBody(stream) : body instanceof Blob ? body.stream() : undefined;
        return (own ?? findDispatcher(handler)!).dispatch(direct ? { ...options, body: direct } : options, handler);
      },
    };
    const streamed = stream && { body: this.standIn(stream), duplex: "half" };
    const options = { ...init, ...streamed, ...((own ?? findDispatcher()) && { dispatcher }) };
    this.response = new Promise<Response>((resolve, reject) => {
      this.reject = (reason) => {
        // The next attempt may need the body.
        this.isBodyTaken = true;
        reject(reason);
      };
      fetch(url, options as RequestInit)
        .finally(() => this.state === "unknown" && ended())
        .then(resolve, this.reject);
    });
  }

  /** Returns the cause if `error` proves that the request can go to another instance. */
  whyNotSent(error: Error): Error | undefined {
    const cause = error === this.cutBy ? error : error.cause;
    const { code, message, syscall } = Object(cause);
    // `fetch` refuses some ports, such as 6000.
    const isRefused = syscall === "connect" || code === "UND_ERR_CONNECT_TIMEOUT" || message === "bad port";
    const isUnsent = this.state === "waiting" ? code !== "UND_ERR_INVALID_ARG" : this.state === "unknown" && isRefused;
    return isUnsent && !this.hasReadBody && cause instanceof Error ? cause : undefined;
  }

  /** Makes the request or the body of its response fail. */
  cut(reason: Error): void {
    this.cutBy = reason;
    this.reject(reason);
    this.abort?.(reason);
  }

  private watch(handler: Handler, ended: () => void): void {
    const dialect = dialects.find(({ start }) => typeof handler[start] === "function");
    if (dialect === undefined) return;
    this.state = "waiting";
    follow(handler, dialect.start, (control: Abort | { abort: Abort }) => {
      this.abort = (reason) => (typeof control === "function" ? control(reason) : control.abort(reason));
      if (this.cutBy === undefined) this.state = "sent";
      else this.abort(this.cutBy);
    });
    for (const name of dialect.ends) follow(handler, name, ended);
  }

  /** Only one reader gets the body. It reads nothing before it has a connection. */
  private takeBody(body: Body): Body | undefined {
    if (this.isBodyTaken) return undefined;
    this.isBodyTaken = true;
    return this.read(body);
  }

  private async *read(body: Body): Body {
    if (this.cutBy !== undefined) throw this.cutBy;
    this.hasReadBody = true;
    yield* body;
  }

  /** The body for `fetch`. It is empty if the dispatcher has taken the real one by then. */
  private async *standIn(body: Body): Body {
    await nextTurn();
    yield* this.takeBody(body) ?? [];
  }
}

/** Returns the dispatcher of the process that understands this handler. */
function findDispatcher(handler: Handler = {}): Dispatcher | undefined {
  // Node loads its HTTP client at the first use.
  void Response;
  const globals = globalThis as Record<symbol, Dispatcher | undefined>;
  const [newer, older] = dialects.map(({ global }) => globals[global]);
  return dialects[0].start in handler ? (newer ?? older) : (older ?? newer);
}

/** Calls `listener` after a method of the handler. */
function follow<Detail>(handler: Handler, name: string, listener: (detail: Detail) => void): void {
  const method = handler[name];
  handler[name] = function (this: Handler, ...details: never[]) {
    const result = method?.apply(this, details);
    listener(details[0] as Detail);
    return result;
  };
}
