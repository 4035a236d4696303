/** Long answers of HAProxy's socket, from a stand-in. */

import { once } from "node:events";
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { askSocket } from "../../../src/plugins/built-in/haproxy/runtime-socket.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

test("an answer of more than 16 MiB is refused, unless a filter keeps only some of its lines", async () => {
  const path = `${await sandbox.folder()}/admin.sock`;
  const lines = Array.from({ length: 60_000 }, (_, index) => `${index} ${"é".repeat(300)}`);
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", () => undefined).resume();
    socket.end(lines.join("\n"));
  });
  await once(server.listen(path), "listening");
  onTestFinished(() => void server.close());

  await expect(askSocket(path, "show sess")).rejects.toThrow("is longer than 16 MiB");
  const keeps = (line: string) => line.includes("9 ");
  expect(await askSocket(path, "show sess", undefined, keeps)).toBe(lines.filter(keeps).join("\n"));
});
