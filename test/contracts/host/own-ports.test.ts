import { once } from "node:events";
import { type AddressInfo, createServer, Socket } from "node:net";
import { expect, test, vi } from "vitest";
import { listensHere } from "../../../src/host/network/own-ports.ts";

test("a port listens here while it is open at an address of this machine", async () => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const ask = () => Promise.all(["", "127.0.0.1", "127.0.0.2"].map((address) => listensHere(`${address}:${port}`)));
  expect(await ask()).toEqual([true, true, false]);
  await once(server.close(), "close");
  expect(await listensHere(`127.0.0.1:${port}`)).toBe(false);
});

test("a floating address that another machine holds is not tested", async () => {
  const connect = vi.spyOn(Socket.prototype, "connect").mockReturnThis();
  expect([await listensHere("192.0.2.80:80"), connect.mock.calls]).toEqual([false, []]);
});
