import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, onTestFinished, test } from "vitest";
import { sendAnswer } from "../../src/dashboard/send-answer.ts";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

test("a client that takes nothing is disconnected", async () => {
  let sent = 0;
  // More than the buffers of any kernel.
  async function* endless() {
    for (; ; sent++) yield "x".repeat(65_536);
  }
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  const disconnected = once(server, "request").then(([, response]) => {
    const gone = new AbortController();
    response.once("close", () => gone.abort());
    return sendAnswer(response, { type: "text/plain", body: endless() }, gone.signal, 100);
  });
  await once(server, "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  socket.pause().write("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
  await new Promise((resolve) => setTimeout(resolve, 50));
  // The time limit must survive it.
  collectGarbage();
  await disconnected;
  expect(sent).toBeGreaterThan(0);
});
