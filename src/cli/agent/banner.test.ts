import { expect, test } from "vitest";
import { Banner } from "./banner.ts";

function createBanner() {
  const printed: string[] = [];
  const terminal = { environment: {}, print: (text: string) => void printed.push(text), printError: () => undefined };
  return {
    printed,
    banner: new Banner({ ...terminal, flushed: () => Promise.resolve(), onInterrupt: () => undefined }),
  };
}

const nextRound = () => new Promise((resolve) => setImmediate(resolve));

test("the agent prints log lines in one batch, after the sends of the same event loop turn", async () => {
  const { banner, printed } = createBanner();
  setImmediate(() => printed.push("(sent)"));
  banner.logLine("one");
  banner.logLine("two");
  expect(printed).toEqual([]);
  for (let rounds = 0; rounds < 3; rounds++) await nextRound();
  banner.logLine("three");
  for (let rounds = 0; rounds < 3; rounds++) await nextRound();
  expect(printed).toEqual(["(sent)", "    one\n    two", "    three"]);
});

test("log lines stay in order with the agent's announcements, and a flush prints the rest", () => {
  const { banner, printed } = createBanner();
  banner.logLine("one");
  banner.announce("leaving");
  banner.logLine("two");
  banner.detail("bye");
  banner.logLine("three");
  banner.flush();
  expect(printed).toEqual(["    one", "==> leaving", "    two", "    bye", "    three"]);
});

test("the agent buffers at most 512 log lines before it prints them", () => {
  const { banner, printed } = createBanner();
  for (let line = 0; line < 600; line++) banner.logLine(String(line));
  banner.flush();
  expect(printed.map((text) => text.split("\n").length)).toEqual([512, 88]);
});
