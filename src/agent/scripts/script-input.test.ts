import { expect, test } from "vitest";
import { serfMember } from "../../../test/support/fakes/members.ts";
import { utf8Decode, utf8Encode } from "../../base/bytes.ts";
import { type ScriptTrigger, scriptEnvironment, scriptInput } from "./script-input.ts";

const payload = utf8Encode("");
const run = { kind: "run", name: "deploy", id: "7", from: "b", payload } as const;
const named = (kind: string, text = "") =>
  ({ kind, name: "load", lamportTime: 3, payload: utf8Encode(text) }) as ScriptTrigger;

test("a script gets one line of four columns for each member, whatever tabs and line feeds they contain", () => {
  const members = [
    serfMember("a\tb\tc", { tags: { role: "web", note: "1\n2\n3" } }),
    serfMember("d", { address: "10.0.0.2" }),
  ];
  expect(utf8Decode(scriptInput({ kind: "member-join", members }))).toBe(
    "a\\tb\\tc\t10.0.0.1\tweb\trole=web,note=1\\n2\\n3\nd\t10.0.0.2\t\t\n",
  );
});

test.each([
  ["user", "abc", "abc\n"],
  ["query", "a\nb", "a\nb\n"],
  ["user", "abc\n", "abc\n"],
  ["user", "", ""],
  ["run", "abc", "abc"],
])("a script of a %s gets the payload %j as %j", (kind, text, input) => {
  expect(utf8Decode(scriptInput(named(kind, text)))).toBe(input);
});

test("a script gets the name and the tags of its node, as names that a shell accepts", () => {
  const self = serfMember("a", { tags: { role: "web", "svc.my-api_2": "80" } });
  expect(scriptEnvironment({ kind: "member-join", members: [] }, self)).toEqual({
    SERF_EVENT: "member-join",
    SERF_SELF_NAME: "a",
    SERF_SELF_ROLE: "web",
    SERF_TAG_ROLE: "web",
    SERF_TAG_SVC_MY_API_2: "80",
  });
});

const ofRun = {
  SERF_RUN_CATCH_UP: "",
  SERF_RUN_RESTART: "",
  SERF_RUN_NAME: "deploy",
  SERF_RUN_ID: "7",
  SERF_RUN_FROM: "b",
};

test.each([
  [named("user"), { SERF_USER_EVENT: "load", SERF_USER_LTIME: "3" }],
  [named("query"), { SERF_QUERY_NAME: "load", SERF_QUERY_LTIME: "3" }],
  [run, { ...ofRun, SERF_RUN_SERVICE: "", SERF_RUN_TOKEN: "", SERF_RUN_SIGNER: "", SERF_RUN_CLAIMED_USER: "" }],
  [
    { ...run, service: "shop", token: "t", signer: "s", user: "u" },
    { ...ofRun, SERF_RUN_SERVICE: "shop", SERF_RUN_TOKEN: "t", SERF_RUN_SIGNER: "s", SERF_RUN_CLAIMED_USER: "u" },
  ],
])("a script gets the variables of its trigger %#", (trigger, variables) => {
  const common = { SERF_EVENT: trigger.kind, SERF_SELF_NAME: "a", SERF_SELF_ROLE: "" };
  expect(scriptEnvironment(trigger, serfMember("a"))).toEqual({ ...common, ...variables });
});
