/** The option `status` of an HTTP check, with a real server on loopback. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { probeHttp } from "../../../src/checks/probes.ts";

test("an HTTP check passes exactly for the listed status codes and ranges", async () => {
  const server = createServer(({ url }, response) => response.writeHead(Number(url!.slice(1))).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const passing: number[] = [];
  for (const status of [200, 201, 202, 400, 401, 403, 404]) {
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${status}`;
    if ((await probeHttp({ url, timeoutMs: 20_000 }, "201,401-403")).level === "passed") passing.push(status);
  }
  expect(passing).toEqual([201, 401, 403]);
});
