import { createSocket } from "node:dgram";
import { once } from "node:events";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { expect, onTestFinished, test, vi } from "vitest";
import { PacketOutlet } from "../../../src/host/network/packet-outlet.ts";

test.each([
  ["docker0", true],
  ["lxdbr0", true],
  ["virbr0", true],
  ["br0", false],
  ["eth0", false],
])("a member behind %s is on this machine: %s", async (name, isOwn) => {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const listing = vi.spyOn(os, "networkInterfaces").mockReturnValue({ [name]: [{ cidr: "10.9.0.1/24" } as never] });
  syncBuiltinESMExports();
  onTestFinished(() => {
    socket.close();
    listing.mockRestore();
    syncBuiltinESMExports();
  });
  expect(new PacketOutlet(socket, { monotonicMs: () => 0, wallMs: () => 0 }).isOwnContainer("10.9.0.2")).toBe(isOwn);
});
