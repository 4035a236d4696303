/**
 * Keeps a `Response` alive for as long as the program holds its body.
 *
 * When a `Response` is garbage collected, Node cancels its unread body. A program that has kept only
 * `response.body` would then read an empty body, without an error.
 *
 * Node's own stream must not refer to the `Response`. The connection refers to that stream, so a response that the
 * program has dropped would never be collected. The program therefore gets a second stream, which refers to the
 * `Response` and reads from Node's stream.
 */

import { finished } from "node:stream";

type Body = ReadableStream<Uint8Array>;

/**
 * The reference from Node's stream to the program's stream. It passes on an error, such as a broken connection,
 * that occurs while no read is pending. It is weak at first, so that an unread body can be garbage collected.
 */
interface ErrorLink {
  weak?: WeakRef<ReadableByteStreamController>;
  /**
   * Set at the first read, to protect the program's stream from garbage collection. If its pipeline is paused by
   * back-pressure, nothing else may refer to the stream. Once collected, it could not get the error, and the pipeline
   * would never end.
   */
  strong?: ReadableByteStreamController;
}

/** Makes `response.body` a stream that keeps `response` from being garbage collected. */
export function tieBodyToResponse(response: Response): void {
  // `clone` replaces Node's stream, so look it up each time.
  const source = (): Body => Reflect.get(Object.getPrototypeOf(response), "body", response);
  if (!(source() instanceof ReadableStream) || Object.hasOwn(response, "body")) return;
  let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
  let body: Body | undefined;
  // Node's stream stays unlocked until the first read, so that methods such as `response.json` still work.
  const open = () => (reader ??= source().getReader());
  const get = () => {
    if (reader === undefined && source().locked) return source();
    body ??= createRelayStream(open, forwardError(source()));
    return body;
  };
  Reflect.defineProperty(response, "body", { get, configurable: true });
}

/**
 * Passes an error of `source` to the program's stream, without locking `source`. This is a separate function so
 * that its closure does not capture the `Response`, which could then never be garbage collected.
 */
function forwardError(source: Body): ErrorLink {
  const link: ErrorLink = {};
  const forward = (error: unknown): void => {
    if (error !== undefined) link.weak?.deref()?.error(error);
  };
  try {
    finished(source as never, forward);
  } catch {
    // Node cannot watch the stream of a polyfill. Its error arrives with the next read.
  }
  return link;
}

function createRelayStream(open: () => ReadableStreamDefaultReader<Uint8Array>, link: ErrorLink): Body {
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
