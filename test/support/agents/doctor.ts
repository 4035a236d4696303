import { expect, vi } from "vitest";
import type { Diagnosis } from "../../../src/doctor/finding.ts";
import { commandHere } from "./command-here.ts";

/** Runs `serf doctor` in this process. */
export async function runDoctor(rpcAddress: string, ...args: readonly string[]) {
  const { code, stdout } = await commandHere(["doctor", "-format=json", `-rpc-addr=${rpcAddress}`, ...args]);
  const { verdict, findings }: Diagnosis = JSON.parse(stdout);
  const counted = args.includes("-strict") ? ["problem", "unexamined"] : ["problem"];
  expect(code).toBe(findings.some(({ severity }) => counted.includes(severity)) ? 1 : 0);
  return { code, verdict, findings, ids: findings.map(({ id }) => id) };
}

/** Waits until the fault has taken effect, and the doctor names exactly these members with this evidence. */
export function expectFinding(rpcAddress: string, id: string, members: readonly string[], evidence: string) {
  const check = async () => {
    const result = await runDoctor(rpcAddress);
    const finding = result.findings.find((found) => found.id === id);
    expect(finding?.members, JSON.stringify(result.findings)).toEqual(members);
    expect(finding?.evidence.join("\n")).toContain(evidence);
    return result;
  };
  return vi.waitFor(check, { timeout: 30_000, interval: 200 });
}
