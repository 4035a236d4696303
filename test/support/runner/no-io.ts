/** Fails a unit test that opens a socket or starts a process. Such a test belongs in test/contracts. */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { beforeAll, expect } from "vitest";

const channels = ["child_process", "udp.socket", "net.client.socket", "net.server.socket"];

beforeAll(() => {
  const used = new Set<string | symbol>();
  const note = (_message: unknown, channel: string | symbol) => used.add(channel);
  for (const channel of channels) subscribe(channel, note);
  return () => {
    for (const channel of channels) unsubscribe(channel, note);
    expect([...used], "tests with sockets or processes belong in test/contracts").toEqual([]);
  };
});
