import { expect, test } from "vitest";
import { quoteForHaproxy, quoteForNginx } from "./quote.ts";

// That both programs read them back is shown with the programs themselves, in test/interop/balancer-quoting.test.ts.
test("plain values stay unquoted for HAProxy and nginx, and other values are escaped or quoted", () => {
  expect([quoteForHaproxy("/run/a.sock"), quoteForHaproxy("admin:a #1")]).toEqual(["/run/a.sock", "admin:a\\ \\#1"]);
  expect([quoteForNginx("www-data"), quoteForNginx('a "b";')]).toEqual(["www-data", '"a \\"b\\";"']);
});

test("quoting for HAProxy and nginx rejects values with control characters", () => {
  expect(() => quoteForHaproxy("a\nb")).toThrow('HAProxy cannot hold control characters: "a\\nb"');
  expect(() => quoteForNginx("a\u0000")).toThrow("nginx cannot hold control characters");
});
