import { expect, test } from "vitest";
import { type DialBackResult, isUnreachable } from "./reach-verdict.ts";

const roundOf = (text: string) => new Map(text.split(" ").map((word) => word.split(":") as [string, DialBackResult]));

test.each([
  ["two members fail", "a:failed", "a:failed b:failed", 2, true],
  ["the only other member fails twice", "a:failed", "a:failed", 1, true],
  ["one fails, and the other is HashiCorp's", "a:failed", "a:failed b:probes", 2, true],
  ["two fail beside members without dial-back", "a:failed", "a:failed b:failed c:unable d:unable", 4, true],
  ["one fails, and the other reaches it", "a:failed", "a:failed b:reached", 2, false],
  ["one fails, and the other cannot be asked", "a:failed", "a:failed b:unable", 2, false],
  ["one fails, and the other is slow", "a:failed", "a:failed b:unclear", 2, false],
  ["two fail, and as many do not answer", "a:failed", "a:failed b:failed c:unclear d:unclear", 4, false],
  ["only one round has failures", "a:unclear", "a:failed b:failed", 2, false],
  ["no member has tried", "a:probes", "a:probes b:probes", 2, false],
])(
  "if %s (answers %s, then %s, from %i other members), the node counts as unreachable: %s",
  (_, before, last, others, expected) => {
    expect(isUnreachable(roundOf(before), roundOf(last), others)).toBe(expected);
  },
);
