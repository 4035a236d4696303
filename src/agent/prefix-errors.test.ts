import { expect, test } from "vitest";
import { SerfError } from "../base/errors.ts";
import { prefixErrors } from "./prefix-errors.ts";

test("prefixErrors adds the failed action to the message, and keeps the error's code and hint", async () => {
  const cause = new SerfError("SNAPSHOT_FAILED", "open /a/b: no such file or directory", { hint: "Create /a first." });
  const failing = prefixErrors("Error creating Serf", () => Promise.reject(cause));
  await expect(failing).rejects.toMatchObject({
    code: "SNAPSHOT_FAILED",
    message: "Error creating Serf: open /a/b: no such file or directory",
    hint: "Create /a first.",
    cause,
  });
});

test("prefixErrors rethrows an error that is not a SerfError unchanged", async () => {
  const bug = new TypeError("x is undefined");
  await expect(prefixErrors("Error creating Serf", () => Promise.reject(bug))).rejects.toBe(bug);
});
