import { expect, test } from "vitest";
import type { StoredRun } from "./run-records.ts";
import { acceptsToken, createTokenMask, issueToken } from "./run-token.ts";

const running = () => ({ phase: "running" }) as StoredRun;

test("a deploy accepts only its own token, which its record does not reveal", () => {
  const record = running();
  const token = issueToken(record);
  const tried = [token, "", issueToken(running()), record.tokenHash!];
  expect(tried.map((one) => acceptsToken(record, one))).toEqual([true, false, false, false]);
  expect(JSON.stringify(record)).not.toContain(token.slice(-32));
});

test("a running deploy whose record has no token accepts none", () => {
  expect(["", issueToken(running())].map((token) => acceptsToken(running(), token))).toEqual([false, false]);
});

test("a token in the output is masked, wherever the chunks end", () => {
  const output = Buffer.from(`ü=${issueToken(running())}abc\n`);
  for (let size = 1; size <= output.length; size++) {
    const [mask, chunks] = [createTokenMask(), [] as Uint8Array[]];
    for (let at = 0; at < output.length; at += size) chunks.push(mask(output.subarray(at, at + size)));
    expect(Buffer.concat(chunks).toString()).toBe(`ü=serf-run-token-${"*".repeat(32)}abc\n`);
  }
});
