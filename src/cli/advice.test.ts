import { expect, test } from "vitest";
import { joinErrorText } from "../agent/messages.ts";
import { messageOf } from "../base/errors.ts";
import { goBase64Decode } from "../base/go/base64.ts";
import { dialFailureText } from "../base/go/dial-failure.ts";
import { serfErrors } from "../base/go/serf-errors.ts";
import { joinFailureText } from "../memberlist/sync/join-failure-text.ts";
import { rpcErrors } from "../rpc/commands.ts";
import { commandErrors, fail } from "./advice.ts";
import type { Terminal } from "./command.ts";
import { formatReport } from "./output.ts";
import { parseTags } from "./tags.ts";

function adviceFor(error: string): string {
  const lines: string[] = [];
  const terminal: Pick<Terminal, "print" | "printError"> = {
    print: () => undefined,
    printError: (line) => void lines.push(line),
  };
  fail(error, terminal as Terminal);
  return lines.join("\n");
}

function thrownBy(call: () => unknown): string {
  try {
    call();
    return "";
  } catch (error) {
    return messageOf(error);
  }
}

function joinError(problem: string): string {
  return joinErrorText({ joined: 0, failures: [{ address: "a", reason: joinFailureText("127.0.0.1", problem) }] });
}

const refused = dialFailureText("127.0.0.1:1", "ECONNREFUSED", "");

// Each row has the text of the real writer, the text that released versions send, and the start of the advice.
test.each([
  [
    joinError(refused),
    "1 error occurred:\n\t* Failed to join 127.0.0.1: dial tcp 127.0.0.1:1: connect: connection refused\n\n",
    "Start an agent there first",
  ],
  [
    `${commandErrors.connecting}: ${dialFailureText("/s", "ENOENT", "", "unix")}`,
    "Error connecting to Serf agent: dial unix /s: connect: no such file or directory",
    "Is the agent running?",
  ],
  [`Error: ${serfErrors.notSupported}`, "Error: Feature not supported", 'The agent runs with a "protocol" below 4'],
  [`Error: ${rpcErrors.noPlugins}`, "Error: this agent runs no plugins", 'Plugins need "serf agent"'],
  [
    `${commandErrors.installingKey}: ${Object.values(goBase64Decode("!"))}`,
    "Error installing key: illegal base64 data at input byte 0",
    "Use a key from",
  ],
  [
    `${commandErrors.installingKey}: ${serfErrors.keySize}`,
    "Error installing key: key size must be 16, 24 or 32 bytes",
    "Use a key from",
  ],
  [`Error: ${rpcErrors.authRequired}`, "Error: Authentication required", "Set the key"],
  [`Error: ${rpcErrors.invalidAuthToken}`, "Error: Invalid authentication token", "The agent has another key"],
  [`Error: ${serfErrors.unknownLogLevel}: LOUD`, "Error: Unknown log level: LOUD", "Use trace"],
  [`Error: ${thrownBy(() => parseTags(["role"]))}`, "Error: Invalid tag: 'role'", "Use key=value"],
  [
    `Error: ${thrownBy(() => formatReport({ text: () => "", json: () => 0 }, "xml"))}`,
    'Error: Invalid output format "xml"',
    "Use text or json",
  ],
])("the error %j keeps its released wording, and gets advice", (written, released, advice) => {
  expect(written).toBe(released);
  expect(adviceFor(written).slice(0, advice.length)).toBe(advice);
});

test("a join that times out gets no advice", () => {
  expect(adviceFor(joinError(dialFailureText("127.0.0.1:1", "ETIMEDOUT", "")))).toBe("");
});
