import { expect, test } from "vitest";
import { goBase64Decode } from "./base64.ts";

test.each([
  ["", ""],
  ["YWJj", "abc"],
  ["YWI=", "ab"],
  ["YQ==", "a"],
  ["YW\r\nJj\n", "abc"],
  ["YQ=\n=\n", "a"],
])("the base64 string %j is decoded as in Go", (text, wanted) => {
  expect(goBase64Decode(text)).toEqual({ bytes: new TextEncoder().encode(wanted) });
});

// The errors of Go's encoding/base64 for the same strings.
test.each([
  ["abc", 0],
  ["YWJjYQ", 4],
  ["not base64!", 3],
  ["=", 0],
  ["YQ=x", 2],
  ["YWJjé", 4],
  ["Y===", 1],
])("the invalid base64 string %j is rejected at byte %i, as in Go", (text, at) => {
  expect(goBase64Decode(text)).toEqual({ problem: `illegal base64 data at input byte ${at}` });
});

test.each(["YQ=", "YWI=x", "YQ==YQ=="])("the base64 string %j is rejected for its padding", (text) => {
  expect(goBase64Decode(text)).toEqual({ problem: expect.stringContaining("illegal base64 data") });
});
