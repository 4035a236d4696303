import { describe, expect, test, vi } from "vitest";
import { HeldStreams } from "./held-streams.ts";

function stream() {
  return { drop: vi.fn() };
}

describe("streams held open by watchers", () => {
  test("a node holds at most 64 watcher streams, and a watcher's new stream replaces its old one", () => {
    const held = new HeldStreams();
    const first = stream();
    expect(held.admit("watcher-0", first)).toBe(true);
    for (let index = 1; index < 64; index++) expect(held.admit(`watcher-${index}`, stream())).toBe(true);
    expect(held.admit("another", stream())).toBe(false);
    const second = stream();
    expect(held.admit("watcher-0", second)).toBe(true);
    expect(first.drop).toHaveBeenCalledOnce();
    // The first stream was already replaced, so forgetting it must not free the place of the second.
    held.forget("watcher-0", first);
    expect(held.admit("another", stream())).toBe(false);
    held.forget("watcher-0", second);
    expect(held.admit("another", stream())).toBe(true);
  });

  test("all held watcher streams are dropped on stop", () => {
    const held = new HeldStreams();
    const streams = [stream(), stream()];
    for (const [index, one] of streams.entries()) held.admit(`watcher-${index}`, one);
    held.stop();
    for (const { drop } of streams) expect(drop).toHaveBeenCalledOnce();
  });
});
