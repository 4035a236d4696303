import { expect, test } from "vitest";
import { memberlistMember } from "../../../test/support/fakes/members.ts";
import { checkNodeName, nodeNameDelegates } from "./node-names.ts";

test.each([
  [["a", "b".repeat(128)], undefined],
  [["a", "b".repeat(129)], "Node name is 129 characters. Valid length is between 1 and 128 characters"],
  [["", "a"], "Node name is 0 characters. Valid length is between 1 and 128 characters"],
  [["a", "b c"], expect.stringMatching(/^Node name contains invalid characters b c ,/)],
])("validateNodeNames judges the members of merge %#", (names, refusal) => {
  expect(nodeNameDelegates.merge.refuseMerge(names.map((name) => memberlistMember(name)))).toEqual(refusal);
});

test("a node needs a name, also without validateNodeNames", () => {
  expect(() => checkNodeName({ nodeName: "", validateNodeNames: false })).toThrow('option "nodeName" must be given');
});
