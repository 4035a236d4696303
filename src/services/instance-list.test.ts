import { expect, test } from "vitest";
import { decodeList, encodeList, listBytesMax, readList } from "./instance-list.ts";

const good = { service: "api", id: "blue", port: 80, verdict: "up" } as const;

test.each([
  [{ id: "a\n  server evil" }, "the id must"],
  [{ service: "API" }, "the name must"],
  [{ port: "80" }, "needs a port"],
  ...["example.org", "0.0.0.0", "::", "224.0.0.1", "::ffff:127.0.0.1", null].map((address) => [{ address }, "address"]),
  [{ weight: 257 }, "weight"],
  [{ tags: { a: {} } }, "tags"],
  [{ tags: { a: "x".repeat(512) } }, "tags"],
  [{ maintenance: 1 }, "reason"],
  [{}, "repeated"],
] as [object, string][])("a list whose second instance has %j is refused", (change, problem) => {
  expect(readList([good, { ...good, ...change }])).toEqual({ problem: expect.stringContaining(problem) });
});

test("unknown fields are dropped, and an unknown verdict counts as down", () => {
  expect(readList([{ ...good, verdict: "great", kept: "silent" }])).toEqual({ value: [{ ...good, verdict: "down" }] });
});

test("the longest valid list fits into a message, and a longer one is refused", () => {
  const certificate = { fromMs: -8.64e15, untilMs: -8.64e15 };
  const long = {
    ...{
      service: "s".repeat(62),
      tags: { a: "x".repeat(504) },
      maintenance: "\0".repeat(256),
      program: "p".repeat(286),
    },
    ...{
      url: "http://a/?".padEnd(256, "\\"),
      urlResult: { state: "redirects" as const, answer: "a".repeat(64), certificate },
    },
  } as const;
  const list = Array.from({ length: 1_064 }, (_, index) => ({ ...good, ...long, id: `${index}`.padEnd(128, "x") }));
  const whole = { instances: list, releases: new Map([[long.service, { deployed: "1" }]]) };
  expect(encodeList(whole).length).toBeLessThan(listBytesMax);
  expect(decodeList(encodeList(whole))).toEqual({ value: whole });
  expect(readList([...list, good])).toEqual({ problem: expect.stringContaining("at most") });
});
