/**
 * Node cancels an unread body when its `Response` is garbage collected, even if the program still holds the body. That
 * body then ends without an error. Node's own stream must not hold the `Response`: the connection holds that stream,
 * so a dropped response would never be freed. The program therefore gets a second stream, which only it holds.
 */

import { finished } from "node:stream";

type Body = ReadableStream<Uint8Array>;

/** How Node's stream reaches the program's, to pass on an error between two reads. */
interface Link {
  weak?: WeakRef<ReadableByteStreamController>;
  /** Set at the first read. A paused pipeline may be held by nothing else, and must still get the error. */
  strong?: ReadableByteStreamController;
}

/** Makes `response.body` a stream that keeps `response` from being garbage collected. */
export function tieBodyToResponse(response: Response, signal?: AbortSignal | null): void {
  // `clone` replaces Node's stream, so look it up each time.
  const source = (): Body => Reflect.get(Object.getPrototypeOf(response), "body", response);
  if (!(source() instanceof ReadableStream) || Object.hasOwn(response, "body")) return;
  let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
  let body: Body | undefined;
  // Node's stream stays unlocked until the first read, so that methods such as `response.json` still work.
  const open = () => (reader ??= source().getReader());
  const get = () => {
    if (reader === undefined && source().locked) return source();
    body ??= relay(open, forwardError(source(), signal ? new WeakRef(signal) : undefined));
    return body;
  };
  Reflect.defineProperty(response, "body", { get, configurable: true });
}

/** Watches `source` without locking it. This is a function of its own, so that the listener does not hold the response. */
function forwardError(source: Body, signal: WeakRef<AbortSignal> | undefined): Link {
  const link: Link = {};
  const forward = (error: unknown): void => {
    // After `clone`, Node 20 ends an unread stream without an error if the request is aborted.
    const reason: unknown = error ?? (source.locked ? undefined : signal?.deref()?.reason);
    if (reason !== undefined) link.weak?.deref()?.error(reason);
  };
  try {
    finished(source as never, forward);
  } catch {
    // Node cannot watch the stream of a polyfill. Its error arrives with the next read.
  }
  return link;
}

function relay(open: () => ReadableStreamDefaultReader<Uint8Array>, link: Link): Body {
  return new ReadableStream({
    type: "bytes",
    start(controller) {
      link.weak = new WeakRef(controller);
    },
    async pull(controller) {
      link.strong = controller;
      let chunk = await open().read();
      while (chunk.value?.length === 0) chunk = await open().read();
      // Copy the bytes, because `enqueue` detaches their buffer, which a wrapper of `fetch` may still use.
      if (!chunk.done) return controller.enqueue(new Uint8Array(chunk.value));
      controller.close();
      controller.byobRequest?.respond(0);
    },
    cancel: (reason) => open().cancel(reason),
  });
}
