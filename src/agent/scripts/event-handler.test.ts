import { describe, expect, test } from "vitest";
import { serfMember } from "../../../test/support/fakes/members.ts";
import { parseEventHandler } from "./event-handler.ts";

function parsed(text: string) {
  const handlers = parseEventHandler(text);
  if ("problem" in handlers) throw new Error(handlers.problem);
  return handlers;
}

describe("an event handler", () => {
  test.each(["run.sh", "user:deploy=run.sh", "{ echo one; echo two; } >&2", "*={ echo one; }", '*={"a":1}'])(
    "the event handler %j is parsed as a plain script without limits, as in HashiCorp Serf",
    (text) => {
      expect(parsed(text)[0]?.script).toBe(text.replace(/^[a-z:*]+=/, ""));
      expect(parsed(text)[0]).not.toHaveProperty("limits");
    },
  );

  test("a JSON event handler applies its timeout and concurrency to each of its filters", () => {
    const text = '{"events":"user:deploy,query","script":"./deploy.sh a=b","timeout":"1m30s","concurrency":2}';
    const limits = { timeoutMs: 90_000, concurrency: 2, ownQueue: true };
    expect(parsed(text)).toEqual([
      { filter: { event: "user", name: "deploy" }, script: "./deploy.sh a=b", limits },
      { filter: { event: "query", name: "" }, script: "./deploy.sh a=b", limits },
    ]);
  });

  test("a JSON event handler with only a script handles every event, one at a time", () => {
    expect(parsed('{"script":"x"}')).toEqual([
      { filter: { event: "*", name: "" }, script: "x", limits: { concurrency: 1 } },
    ]);
  });

  test("a JSON event handler gets its own queue if it sets a concurrency, even of 1", () => {
    expect(parsed('{"script":"x","concurrency":1}')[0]?.limits).toEqual({ concurrency: 1, ownQueue: true });
    expect(parsed('{"script":"x","timeout":"1s"}')[0]?.limits).toEqual({ concurrency: 1, timeoutMs: 1_000 });
  });

  test("the tag expressions of a JSON event handler must match the whole tag value", () => {
    const [handler] = parsed('{"script":"x","tags":{"role":"web|db","dc":""}}');
    const matches = (tags: Record<string, string>) => handler?.members?.matches(serfMember("a", { tags }));
    expect([matches({ role: "mongodb" }), matches({ role: "webhook" })]).toEqual([false, false]);
    expect(matches({ role: "web" })).toBe(true);
    expect(matches({ role: "web", dc: "east" })).toBe(false);
    expect(matches({ role: "cache" })).toBe(false);
  });

  test.each([
    ['{"script":"x",}', /^Invalid event script: not JSON: /],
    ['{"script":"x","timout":"1s"}', /^Invalid event script: unknown key "timout", did you mean "timeout"\?$/],
    ['{"events":"user"}', /"script" must be a shell command/],
    ['{"script":"x","events":["user"]}', /"events" must be a string/],
    ['{"script":"x","events":"usr"}', /^Invalid event script: Event 'usr' invoking 'x'$/],
    ['{"script":"x","timeout":30}', /"timeout" must be a duration like "30s", of 24h at most/],
    ['{"script":"x","timeout":"-1s"}', /"timeout" must be/],
    ['{"script":"x","timeout":"25h"}', /"timeout" must be/],
    ['{"script":"x","concurrency":0}', /"concurrency" must be an integer from 1 to 64/],
    ['{"script":"x","concurrency":"2"}', /"concurrency" must be/],
    ['{"script":"x","tags":["role"]}', /"tags" must be an object of regular expressions/],
    ['{"script":"x","tags":{"role":"web)|(db"}}', /"tags": Failed to compile regex/],
    ['{"script":"x","tags":{"role":"("}}', /"tags": Failed to compile regex/],
  ])("the invalid event handler %s is rejected with an explanation", (text, problem) => {
    expect(() => parsed(text)).toThrow(problem);
  });
});

describe("event script", () => {
  test("an event handler without a filter applies to every event", () => {
    expect(parseEventHandler("handler.sh")).toEqual([{ filter: { event: "*", name: "" }, script: "handler.sh" }]);
  });

  test("the first equals sign in an event handler separates the filters from the script", () => {
    expect(parseEventHandler("member-join,user:deploy=A=1 run.sh")).toEqual([
      { filter: { event: "member-join", name: "" }, script: "A=1 run.sh" },
      { filter: { event: "user", name: "deploy" }, script: "A=1 run.sh" },
    ]);
  });

  test("the error for an unknown event type in a handler names the type and suggests valid ones", () => {
    expect(parseEventHandler("A=1 run.sh")).toEqual({
      problem: "Invalid event script: Event 'A' invoking '1 run.sh'",
      hint: 'Unknown event "A". Use *, member-join, member-leave, member-failed, member-update, member-reap, user or query.',
    });
    expect(parseEventHandler("member-join,usr:x=run.sh")).toEqual({
      problem: "Invalid event script: Event 'usr:x' invoking 'run.sh'",
      hint: 'Unknown event "usr:x". Did you mean "user:x"?',
    });
    for (const filter of ["member-failed:web", "member-faild:web"])
      expect(parseEventHandler(`${filter}=run.sh`)).toMatchObject({
        hint: `Unknown event "${filter}". Did you mean "member-failed"? Only user, query and run take a name.`,
      });
    expect(parseEventHandler("runn=run.sh")).toMatchObject({ hint: 'Unknown event "runn". Did you mean "run:NAME"?' });
    expect(parseEventHandler("member-joined=run.sh")).toMatchObject({
      hint: 'Unknown event "member-joined". Did you mean "member-join"?',
    });
  });
});
