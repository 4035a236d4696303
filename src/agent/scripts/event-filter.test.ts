import { describe, expect, test } from "vitest";
import { type FilterableEvent, matchesEvent, parseEventFilters } from "./event-filter.ts";

const join: FilterableEvent = { kind: "member-join" };
const leave: FilterableEvent = { kind: "member-leave" };
const deploy: FilterableEvent = { kind: "user", name: "deploy" };
const load: FilterableEvent = { kind: "query", name: "load" };

describe("event filter", () => {
  test.each<[text: string, matched: readonly FilterableEvent[]]>([
    ["", [join, leave, deploy, load]],
    ["*", [join, leave, deploy, load]],
    ["member-join", [join]],
    ["member-join,member-leave", [join, leave]],
    ["user", [deploy]],
    ["user:", [deploy]],
    ["user:deploy", [deploy]],
    ["user:other", []],
    ["query", [load]],
    ["query:load", [load]],
    ["query:deploy", []],
    ["member-join,user:deploy,query:load", [join, deploy, load]],
    ["user:a:b", []],
  ])("the event filter %j matches exactly the events that it names", (text, matched) => {
    const filters = parseEventFilters(text);
    if ("kind" in filters) throw new Error("should be valid");
    const wanted = [join, leave, deploy, load].filter((event) => filters.some((filter) => matchesEvent(filter, event)));
    expect(wanted).toEqual(matched);
  });

  test.each(["member-foo", "member-join, user", "User", "user,", "**"])("%j is rejected as an event filter", (text) => {
    expect(parseEventFilters(text)).toMatchObject({ kind: "invalid-filter" });
  });

  test("a user event name in an event filter can contain equals signs and colons", () => {
    expect(parseEventFilters("user:a=b:c")).toEqual([{ event: "user", name: "a=b:c" }]);
  });
});
