import { vi } from "vitest";

/** Returns a list that gets the process warnings of this test, which are then not printed. */
export function recordWarnings(): string[] {
  const warnings: string[] = [];
  vi.spyOn(process, "emitWarning").mockImplementation((text) => void warnings.push(String(text)));
  return warnings;
}
