/** When an exchange of `service.fetch` counts as silent. The sockets are real, and the test moves the clock. */

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { PassThrough } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { HttpExchange } from "../../../src/embed/services/http-exchange.ts";

const reason = new Error("silent");

async function begin(init: RequestInit = {}) {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, "listening");
  let [nowMs, isUnderWay] = [0, false];
  const exchange = new HttpExchange({
    clock: { monotonicMs: () => nowMs, wallMs: () => nowMs },
    began: () => (isUnderWay = true),
    ended: () => (isUnderWay = false),
  });
  const result = exchange.send(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, init);
  result.catch(() => undefined);
  const [request, response] = (await once(server, "request")) as [IncomingMessage, ServerResponse];
  const survives = (seconds: number, isReached = true): boolean => {
    nowMs += seconds * 1_000;
    exchange.abortIfSilent(10_000, isReached ? nowMs : 0, reason);
    return isUnderWay;
  };
  return { exchange, result, request, response, survives };
}

test("a download goes on while bytes arrive, and ends when they stop", async () => {
  const { result, response, survives } = await begin();
  response.flushHeaders();
  const reader = (await result).body!.getReader();
  for (const part of "abc") {
    response.write(part);
    await reader.read();
    expect(survives(9)).toBe(true);
  }
  expect(survives(1)).toBe(false);
  await expect(reader.read()).rejects.toMatchObject({ cause: reason });
});

test("a download that the caller does not read is not silent, until the caller waits again", async () => {
  const { exchange, result, response, survives } = await begin();
  const size = 1_000_000;
  response.write(Buffer.alloc(size));
  const reader = (await result).body!.getReader();
  await expect.poll(() => exchange["control"]?.paused).toBe(true);
  expect(survives(60)).toBe(true);
  for (let count = 0; count < size;) count += (await reader.read()).value.length;
  const next = reader.read().catch((error) => error.cause);
  await expect.poll(() => survives(10)).toBe(false);
  expect(await next).toBe(reason);
});

test("a streamed upload goes on while bytes leave, and ends when they stop", async () => {
  const body = new PassThrough();
  body.write("a");
  const { result, request, survives } = await begin({ method: "PUT", body });
  await once(request, "data");
  for (const part of "bcd") {
    body.write(part);
    await once(request, "data");
    expect(survives(9)).toBe(true);
  }
  expect(survives(1)).toBe(false);
  await expect(result).rejects.toBe(reason);
});

test("writes do not keep an upload alive while its machine does not answer", async () => {
  const body = new PassThrough();
  body.write("a");
  const { result, request, survives } = await begin({ method: "PUT", body });
  await once(request, "data");
  expect(survives(9, false)).toBe(true);
  body.write("b");
  await once(request, "data");
  expect(survives(1, false)).toBe(false);
  await expect(result).rejects.toBe(reason);
});

test("the upload of one large buffer goes on while the server reads it", async () => {
  const stepBytes = 24 << 20;
  const { request, survives } = await begin({ method: "PUT", body: Buffer.alloc(3 * stepBytes) });
  const chunks = request[Symbol.asyncIterator]();
  for (const _ of "ab") {
    for (let count = 0; count < stepBytes;) count += (await chunks.next()).value.length;
    expect(survives(9)).toBe(true);
  }
});
