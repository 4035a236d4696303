/** The body of a response ends, fails and is freed as with Node's own `fetch`, however the program holds it. */

import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable, Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { afterAll, describe, expect, test } from "vitest";
import { createSerf } from "../../../src/index.ts";

let served: ServerResponse;
const server = createServer((_, response) => {
  served = response;
  response.write("half");
});
await once(server.listen(0, "127.0.0.1"), "listening");
const { port } = server.address() as AddressInfo;
const node = await createSerf({ nodeName: "app", bind: "127.0.0.1:0", services: [{ name: "api", port }] });
afterAll(async () => {
  server.close().closeAllConnections();
  await node.shutdown();
});

setFlagsFromString("--expose-gc");
async function collectGarbage() {
  // With any argument, even undefined, `gc` collects only young objects.
  for (let round = 0; round < 2; round++) await sleep(10).then(() => runInNewContext("gc()"));
}

const senders = {
  fetch: (init?: RequestInit) => fetch(`http://127.0.0.1:${port}/`, init),
  "service.fetch": (init?: RequestInit) => node.service("api").fetch("/", init),
};

const bodies: Record<string, (response: Response) => ReadableStream> = {
  "the body": ({ body }) => body!,
  "a branch of tee": ({ body }) => body!.tee()[0],
  "the body of a clone": (response) => response.clone().body!,
  "the body of a cloned response": (response) => response.clone() && response.body!,
};

/** Each stops reading, and settles when the body ends. */
const pauses: Record<string, (body: ReadableStream) => Promise<unknown>> = {
  "before the first read": (body) => body.getReader().closed,
  "between two reads": (body) => {
    const reader = body.getReader();
    return reader.read().then(() => reader.closed);
  },
  "in pipeTo": (body) => body.pipeTo(new WritableStream({}, { highWaterMark: 0 })),
  "in a pipeline": (body) =>
    pipeline(Readable.fromWeb(body as never, { highWaterMark: 1 }), new Writable({ highWaterMark: 1, write() {} })),
};

const faults: Record<string, (stop: AbortController) => void> = {
  "an abort": (stop) => stop.abort(new Error("enough")),
  "a dying server": () => void served.destroy(),
};

/** Returns a function that gives the state of the promise. */
function watch(promise: Promise<unknown>) {
  let state = "waits";
  void promise.then(() => "ends", String).then((result) => (state = result));
  return () => state;
}

describe.each(Object.entries(faults))("%s", (_, cause) => {
  describe.each(Object.entries(bodies))("reaches %s", (_, take) => {
    test.each(Object.entries(pauses))("that is paused %s", async (_, pause) => {
      const results = [];
      for (const send of Object.values(senders)) {
        const stop = new AbortController();
        const response = await send({ signal: stop.signal });
        const body = take(response);
        const state = watch(pause(body));
        await sleep(10);
        served.write("more");
        await sleep(10);
        cause(stop);
        await expect.poll(state, { interval: 5 }).not.toBe("waits");
        results.push({ state: state(), response, body });
      }
      expect(results[1]!.state).toBe(results[0]!.state);
    });
  });

  // Node passes on the error of a transferred stream only while that stream is read.
  test.each(Object.entries(senders))("reaches a transferred body of %s", async (_, send) => {
    const stop = new AbortController();
    const { body } = await send({ signal: stop.signal });
    const transferred = structuredClone(body!, { transfer: [body as never] });
    cause(stop);
    await expect(text(transferred)).rejects.toThrow(/enough|terminated/);
  });

  test.each(Object.entries(senders))("reaches a paused reader of %s that nothing holds", async (_, send) => {
    const stop = new AbortController();
    const state = watch(send({ signal: stop.signal }).then(({ body }) => pauses["between two reads"]!(body!)));
    await once(server, "request");
    await collectGarbage();
    cause(stop);
    await expect.poll(state).toMatch(/enough|terminated/);
  });
});

describe("after a garbage collection", () => {
  const send = senders["service.fetch"];

  test("a response whose body was dropped is whole", async () => {
    const response = await send();
    void response.body;
    await collectGarbage();
    served.end();
    expect(await response.text()).toBe("half");
  });

  test("a body whose response was dropped is whole", async () => {
    const body = await send().then(({ body }) => body!);
    await collectGarbage();
    served.end();
    expect(await text(body)).toBe("half");
  });

  test("the connection is closed if both were dropped", async () => {
    await send().then(({ body }) => void body);
    await expect.poll(() => collectGarbage().then(() => served.destroyed)).toBe(true);
  });
});

test("an abort after a clone has been read has the same effect on the body as with fetch", async () => {
  const results = [];
  for (const send of Object.values(senders)) {
    const stop = new AbortController();
    const response = await send({ signal: stop.signal });
    void response.body;
    served.end();
    await response.clone().text();
    stop.abort();
    results.push(await text(response.body!).catch(String));
  }
  expect(results[1]).toBe(results[0]);
});
