import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { peerPackages } from "../support/peers/peers.ts";

describe("external programs that tests need", () => {
  it("scripts/install-peers.sh installs the same packages that the tests name for a missing program", () => {
    const script = readFileSync("scripts/install-peers.sh", "utf8");
    const installed = [...script.matchAll(/^need (\S+) (.+)$/gm)].map(([, program, packages]) => [program, packages]);
    expect(Object.fromEntries(installed)).toEqual(peerPackages);
  });
});
