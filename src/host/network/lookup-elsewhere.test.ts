import { expect, test } from "vitest";
import { isOwnMachine, lookupElsewhere } from "./lookup-elsewhere.ts";

test("loopback, link-local and unspecified addresses are found in each of their forms", () => {
  const own = ["127.0.0.1", "127.9.9.9", "0.0.0.0", "169.254.1.1", "::", "::1", "fe80::1%eth0", "febf::1"];
  const mapped = ["::ffff:127.0.0.1", "::ffff:a9fe:101", "::ffff:0:0"];
  const others = ["10.0.0.1", "192.0.2.1", "2001:db8::1", "fd00::1", "::ffff:192.0.2.1"];
  expect([...own, ...mapped, ...others].filter(isOwnMachine)).toEqual([...own, ...mapped]);
});

test.each([
  ["shop.example", ["127.0.0.1", "192.0.2.1"], ["192.0.2.2"], "192.0.2.1"],
  ["shop.example", ["127.0.1.1"], ["169.254.1.1", "192.0.2.2"], "192.0.2.2"],
  ["shop.example", ["169.254.1.1"], ["::1"], "OWN_MACHINE"],
  ["localhost", ["127.0.0.1"], ["192.0.2.2"], "OWN_MACHINE"],
  ["shop.localhost", ["127.0.0.1"], ["192.0.2.2"], "OWN_MACHINE"],
])("%s with %j in the system and %j in DNS gives %s", async (name, inSystem, inDns, expected) => {
  const lookup = lookupElsewhere({ inSystem: async () => inSystem, inDns: async () => inDns });
  const ask = (all: boolean) =>
    new Promise((resolve) => lookup(name, { all }, (error, found) => resolve(error?.code ?? found)));
  expect(await ask(false)).toBe(expected);
  expect(await ask(true)).toEqual(expected === "OWN_MACHINE" ? expected : [{ address: expected, family: 4 }]);
});
