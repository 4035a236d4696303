import { expect, test } from "vitest";
import { confirmReload } from "./workers.ts";

test("a worker of another nginx does not confirm a reload that fails to bind its port", async () => {
  const complaints = ["bind() to *:80 failed", "bind() to *:80 failed; still could not bind()"];
  const confirming = confirmReload(
    async () => new Set([1, 2]),
    new Set([1]),
    async () => complaints.shift()!,
  );
  await expect(confirming).rejects.toThrow("old configuration");
});
