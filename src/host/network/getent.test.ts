import { expect, test } from "vitest";
import { parseAhosts } from "./getent.ts";

test("the output of getent gives each address once, in its order and without a zone", () => {
  const output = "fe80::1%2       STREAM shop.example\nfe80::1%2       DGRAM  \n192.0.2.1       STREAM \na warning\n";
  expect(parseAhosts(output)).toEqual([
    { address: "fe80::1", family: 6 },
    { address: "192.0.2.1", family: 4 },
  ]);
});
