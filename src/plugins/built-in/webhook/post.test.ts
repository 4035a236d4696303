import { expect, test } from "vitest";
import { readReason, readRetryAfter } from "./post.ts";

test.each([
  [{ "retry-after": "30" }, 30_000],
  [{ "retry-after": "0.5" }, 500],
  [{ "retry-after": "99999999999" }, 86_400_000],
  [{ "retry-after": "Thu, 01 Jan 2026 00:00:30 GMT" }, 30_000],
  [{ "retry-after": "Thursday, 01-Jan-26 00:00:30 GMT" }, 30_000],
  [{ "retry-after": "Thu Jan  1 00:00:30 2026" }, 30_000],
  [{ "retry-after": "Wed, 01 Jan 2020 00:00:30 GMT", date: "Wed, 01 Jan 2020 00:00:10 GMT" }, 20_000],
  [{ "retry-after": "Wed, 01 Jan 2020 00:00:30 GMT" }, 0],
  [{ "retry-after": "-1" }, undefined],
  [{}, undefined],
])("the response headers %j give a retry delay of %s ms", (headers, ms) => {
  expect(readRetryAfter(headers, Date.UTC(2026, 0, 1))).toBe(ms);
});

test("the reason for a rejected webhook post is one line, with the request's secrets redacted", () => {
  const request = {
    url: "https://chat.example/hook/s3cr3tpath?sig=s3cr3tsig",
    headers: { Authorization: "Bearer t0ken123" },
  };
  expect(readReason("no /hook/s3cr3tpath?sig=s3cr3tsig\nfor t0ken123\x1b[2J", request)).toBe(
    "no /hook/…?sig=… for …\\x1b[2J",
  );
});
