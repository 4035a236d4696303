import { expect, test } from "vitest";
import { BenchTimers } from "../runtime/bench-timers.ts";
import type { PluginNotice } from "../runtime/link.ts";
import { ThrottledNotices } from "./throttled-notices.ts";

function world() {
  const timers = new BenchTimers();
  const posted: PluginNotice[] = [];
  const notices = new ThrottledNotices(timers, (notice) => posted.push(notice));
  const advance = (ms: number): void => {
    const untilMs = timers.nowMs() + ms;
    while (timers.fireNext(untilMs));
  };
  return { notices, posted, advance };
}

test("a plugin logs at most 100 lines a second, and the number of dropped lines is reported", () => {
  const { notices, posted, advance } = world();
  for (let i = 0; i < 1000; i++) notices.notify({ kind: "log", level: "INFO", line: `${i}` });
  expect(posted).toHaveLength(100);
  advance(1000);
  expect(posted.at(-1)).toEqual({
    kind: "log",
    level: "WARN",
    line: "900 lines of the last second are left out: more than 100 were written",
  });
  notices.notify({ kind: "log", level: "INFO", line: "after" });
  expect(posted.at(-1)).toMatchObject({ line: "after" });
  advance(1000);
  expect(posted).toHaveLength(102);
});

test("a plugin's status updates are throttled to ten a second, and the last one is delivered", () => {
  const { notices, posted, advance } = world();
  for (let i = 0; i < 1000; i++) {
    notices.notify({ kind: "status", text: `${i}` });
    notices.notify({ kind: "problem", text: undefined });
    advance(1);
  }
  const statuses = posted.flatMap((notice) => (notice.kind === "status" ? [notice.text] : []));
  expect([statuses[0], statuses.length]).toEqual(["0", 11]);
  advance(100);
  expect(posted.filter(({ kind }) => kind === "status").at(-1)).toEqual({ kind: "status", text: "999" });
});

test("a flush delivers a plugin's pending notices, and a failure notice is never delayed", () => {
  const { notices, posted } = world();
  notices.notify({ kind: "status", text: "last" });
  notices.notify({ kind: "failed", reason: "why" });
  expect(posted).toEqual([{ kind: "failed", reason: "why" }]);
  notices.flush();
  expect(posted.at(-1)).toEqual({ kind: "status", text: "last" });
});
