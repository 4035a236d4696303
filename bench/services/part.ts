/** What the measurements share. */

import { median } from "../../test/support/measuring/median.ts";
import type { Sandbox } from "../../test/support/sandbox.ts";
import { withUnit } from "../support/table.ts";
import type { System } from "./system.ts";

export type Report = (what: string, result: string) => void;
export type Part = (sandbox: Sandbox, system: System, report: Report) => Promise<void>;

export const rounds = 7;

export function summarize(timesMs: readonly number[]): string {
  return `${withUnit(median(timesMs), "ms")} (slowest: ${withUnit(Math.max(...timesMs), "ms")})`;
}
