import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { shellQuote } from "../../../src/base/text/shell-quote.ts";
import { formatRunCommand } from "../../../src/cli/run/summary.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const signs = ["", "\\", "'", '"', "a", ".", " ", "\n", "\x1b", "$"];
const mixtures = signs.flatMap((a) => signs.flatMap((b) => signs.map((c) => a + b + c)));
const words = ["\\';echo code;#", "(echo code)", "%self", "=sh", "~", "*", "{a,b}", ...mixtures];
const shells = { sh: "sh", zsh: requirePeer("zsh"), fish: requirePeer("fish") };

for (const [name, shell] of Object.entries(shells))
  test.skipIf(shell === undefined)(`${name} reads a quoted word as text`, async () => {
    const env = { PATH: process.env["PATH"], HOME: await sandbox.folder() };
    const output = execFileSync(shell!, ["-c", `printf '%s\\0' ${words.map(shellQuote).join(" ")}`], { env });
    expect(output.toString().split("\0").slice(0, -1)).toEqual(words);
  });

test.skipIf(process.platform === "win32")("the command that repeats a run has the same quotes", () => {
  expect(formatRunCommand({}, {}, words)).toBe(`serf run ${words.map(shellQuote).join(" ")}`);
});
