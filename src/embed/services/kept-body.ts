/**
 * Node cancels an unread body when its `Response` is garbage collected, even if the program still holds the body. That
 * body then ends without an error. Node's own stream must not hold the `Response`: the connection holds that stream,
 * so a dropped response would never be freed. The program therefore gets a second stream, which only it holds.
 */

type Body = ReadableStream<Uint8Array>;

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
    body ??= relay(open);
    return body;
  };
  Reflect.defineProperty(response, "body", { get, configurable: true });
}

function relay(open: () => ReadableStreamDefaultReader<Uint8Array>): Body {
  return new ReadableStream({
    type: "bytes",
    async pull(controller) {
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
