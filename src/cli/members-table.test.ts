import { expect, test } from "vitest";
import { serfVersions } from "../../test/support/fakes/members.ts";
import type { AgentMember } from "../rpc/agent-member.ts";
import { membersTable } from "./members-table.ts";

function member(name: string, status: string, tags: Readonly<Record<string, string>> = {}): AgentMember {
  return { name, status, tags, address: "10.0.0.1", port: 7_946, versions: serfVersions };
}

const members = [
  member("node-10", "alive", { zone: "b", role: "web" }),
  member("node-2", "failed"),
  member("node-1", "left"),
  member("failed", "leaving"),
];

test("the members table has a header and sorts members by name", () => {
  expect(membersTable(members, { detailed: false, inColour: false })).toBe(
    [
      "NAME     ADDRESS        STATUS   TAGS",
      "failed   10.0.0.1:7946  leaving",
      "node-1   10.0.0.1:7946  left",
      "node-2   10.0.0.1:7946  failed",
      "node-10  10.0.0.1:7946  alive    role=web,zone=b",
    ].join("\n"),
  );
});

test("the members table colours the status of failed and left members", () => {
  const [, leaving, left, failed, alive] = membersTable(members, { detailed: false, inColour: true }).split("\n");
  expect(left).toContain("  \x1b[33mleft\x1b[0m");
  expect(failed).toContain("  \x1b[31mfailed\x1b[0m");
  for (const line of [leaving, alive]) expect(line).not.toContain("\x1b");
});

test("the detailed members table has columns for protocol versions and suspicions", () => {
  const suspected = { ...members[0]!, suspicion: { sinceMs: 1_000, accusers: [{ name: "node-2", sinceMs: 1_000 }] } };
  const [header, line] = membersTable([suspected], { detailed: true, inColour: false }).split("\n");
  expect(header).toMatch(/TAGS +PROTOCOL +RANGE +SUSPICION$/);
  expect(line).toMatch(/zone=b +5 +2-5 +Suspected by node-2 since 1970-01-01T00:00:01.000Z$/);
});

test("the members table escapes control characters and invalid UTF-8 in tags", () => {
  const shown = membersTable([member("a", "alive", { x: "\x1b[2J\n|Gr\udcfcn" })], { detailed: false, inColour: true });
  expect(shown.split("\n")[1]).toMatch(/x=\\x1b\[2J\\n\|Gr\\xfcn$/);
});
