import { expect, test } from "vitest";
import type { Member } from "../shared/member.ts";
import { MemberMap } from "./member-map.ts";

const member = (name: string, rest = {}) => ({ name, status: "alive", tags: {}, ...rest }) as Member;

test("a join event that arrives after a poll has listed the member counts as an update, not as a second join", () => {
  const members = new MemberMap();
  members.replace([
    member("polled"),
    member("same"),
    member("failed", { status: "failed" }),
    member("unlisted", { unlistedSinceMs: 1 }),
  ]);
  const joined = [
    member("polled", { tags: { a: "1" } }),
    ...["same", "failed", "unlisted", "new"].map((name) => member(name)),
  ];
  const changes = members.apply({ kind: "member-join", members: joined });
  expect(changes.map(({ kind, members }) => [kind, members.map(({ name }) => name)])).toEqual([
    ["member-update", ["polled"]],
    ["member-join", ["failed", "unlisted", "new"]],
  ]);
});

test("a member that refutes an old leave right after its join has not joined twice", () => {
  const members = new MemberMap();
  members.apply({ kind: "member-join", members: [member("back", { status: "leaving" })] });
  expect(members.replace([member("back")]).map(({ kind }) => kind)).toEqual(["member-update"]);
});
