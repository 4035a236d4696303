import { describe, expect, it } from "vitest";
import { type CrashEvidence, type CrashRules, decideCrash } from "./crash-verdict.ts";

const rules: CrashRules = { dwellMs: 1_000, noticeMs: 400, confirmations: 2 };

const refused = (atMs: number): CrashEvidence => ({ kind: "refused", atMs });
const confirmed = (by: string): CrashEvidence => ({ kind: "confirmed", by });
const suspected = (atMs: number): CrashEvidence => ({ kind: "suspected", atMs });

function verdict(...evidence: CrashEvidence[]): string {
  return decideCrash(evidence, rules).kind;
}

describe("the crash verdict", () => {
  it("a member counts as crashed after two refused connections, two confirmations and time to refute", () => {
    const evidence = [refused(0), confirmed("a"), confirmed("b"), suspected(500), refused(1_000)];
    expect(decideCrash(evidence, rules)).toEqual({ kind: "crashed", confirmations: 2 });
  });

  it("one refused connection, or two in quick succession, does not prove a crash", () => {
    expect(verdict(refused(0), confirmed("a"), confirmed("b"), suspected(500))).toBe("open");
    expect(verdict(refused(0), confirmed("a"), confirmed("b"), suspected(500), refused(999))).toBe("open");
  });

  it("confirmations without a refused connection do not prove a crash", () => {
    expect(verdict(confirmed("a"), confirmed("b"), confirmed("c"), suspected(0))).toBe("open");
  });

  it("a crash is not declared without confirmations, or if one member confirms it twice", () => {
    expect(verdict(refused(0), suspected(0), refused(1_000), refused(2_000))).toBe("open");
    expect(verdict(refused(0), confirmed("a"), confirmed("a"), suspected(0), refused(2_000))).toBe("open");
  });

  it("a crash is not declared without a confirmation, even if zero confirmations are configured", () => {
    const alone = { ...rules, confirmations: 0 };
    expect(decideCrash([refused(0), suspected(0), refused(2_000)], alone).kind).toBe("open");
  });

  it("a crash is not declared before the member has had time to refute", () => {
    expect(verdict(refused(0), confirmed("a"), confirmed("b"), suspected(700), refused(1_000))).toBe("open");
    expect(verdict(refused(0), confirmed("a"), confirmed("b"), suspected(700), refused(1_000), refused(1_100))).toBe(
      "crashed",
    );
  });
});

it("a member that refuses a connection is suspected as soon as enough other members confirm", () => {
  expect(verdict(refused(0), confirmed("a"))).toBe("open");
  expect(verdict(refused(0), confirmed("a"), confirmed("b"))).toBe("suspect");
});

it.each(["life", "doubt"] as const)(
  "evidence of %s clears a member of a suspected crash, whatever the other evidence",
  (kind) => {
    const evidence: CrashEvidence[] = [refused(0), confirmed("a"), confirmed("b"), suspected(500), refused(1_000)];
    for (let place = 0; place <= evidence.length; place++)
      expect(decideCrash(evidence.toSpliced(place, 0, { kind }), rules)).toEqual({ kind: "cleared", by: kind });
  },
);
