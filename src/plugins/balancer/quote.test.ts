import { expect, test } from "vitest";
import { quoteForHaproxy, quoteForNginx } from "./quote.ts";

// test/interop/balancers/balancers.test.ts checks that the real HAProxy and nginx read the quoted values correctly.
test("plain values stay unquoted for HAProxy and nginx, and other values are escaped or quoted", () => {
  expect([quoteForHaproxy("/run/a.sock"), quoteForHaproxy("admin:a #1")]).toEqual(["/run/a.sock", "admin:a\\ \\#1"]);
  expect([quoteForNginx("www-data"), quoteForNginx('a "b";')]).toEqual(["www-data", '"a \\"b\\";"']);
});

test("quoting for HAProxy and nginx rejects values with control characters", () => {
  expect(() => quoteForHaproxy("a\nb")).toThrow('HAProxy cannot hold control characters: "a\\nb"');
  expect(() => quoteForNginx("a\u0000")).toThrow("nginx cannot hold control characters");
});
