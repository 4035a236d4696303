import { expect, test } from "vitest";
import { LiveBlock } from "../live-block.ts";
import { drawCluster, withoutColour } from "./view.ts";

test("the block fits into 40 columns, with its counter and all keys", () => {
  const cluster = {
    ports: { shop: 8080, dashboard: 7380 },
    members: [{ name: "web-1", status: "alive", instances: [{}, {}] }],
    visitor: { requests: 12_000, failed: 0, last: new Map(), recent: () => [{ member: "web-1" }] },
  };
  const lines = drawCluster(cluster as never, withoutColour, 40);
  expect(lines.filter((line) => line.length > 40)).toEqual([]);
  expect(lines.join("\n")).toMatch(/12,000 requests, 0 failed.*d deploy\n.*q quit/s);
});

test("after the terminal has shrunk, the block erases the rows that were wrapped", () => {
  const written: string[] = [];
  const screen = { columns: 80, write: (text: string) => written.push(text) };
  const block = new LiveBlock(screen as never);
  block.show(["", "x".repeat(100)]);
  screen.columns = 40;
  block.show([]);
  expect(written[1]).toBe("\u001b[3A\r\u001b[J");
});
