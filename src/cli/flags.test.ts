import { describe, expect, test } from "vitest";
import { boolean, durationMs, integer, type OptionType, text, texts } from "../base/options/options.ts";
import { moveFlagsFirst, parseFlags } from "./flags.ts";
import { deployOptions } from "./run/options.ts";

const secret: OptionType<string> = {
  name: "secret",
  isSecret: true,
  readText: (given) => ({ value: given }),
  check: () => ({ problem: "must be longer" }),
};

const declarations = {
  coalesce: { type: boolean(), default: true, doc: "", flag: "coalesce" },
  address: { type: text(), default: "", doc: "", flag: "rpc-addr" },
  join: { type: texts(), default: [], doc: "", flag: "join", flagAlias: "also" },
  max: { type: integer(0, 9), default: 0, doc: "", flag: "max" },
  wait: { type: durationMs(0, 9), default: 0, doc: "", flag: "wait" },
  key: { type: secret, default: "", doc: "", flag: "key" },
  hidden: { type: text(), default: "", doc: "" },
};

const parse = (...args: string[]) => parseFlags(declarations, args);

describe("flags", () => {
  test("a flag has one or two dashes, and its value follows an equals sign or is the next argument", () => {
    for (const args of [["-rpc-addr=a:1"], ["--rpc-addr=a:1"], ["-rpc-addr", "a:1"], ["--rpc-addr", "a:1"]]) {
      expect(parse(...args)).toEqual({ given: { address: "a:1" }, rest: [] });
    }
  });

  test("a flag value keeps its equals signs and line breaks", () => {
    expect(parse("-rpc-addr=a=b\nc", "x")).toEqual({ given: { address: "a=b\nc" }, rest: ["x"] });
  });

  test("a flag takes the next argument as its value, unless that is another flag of the command", () => {
    expect(parse("-rpc-addr", "-5", "-max", "-")).toMatchObject({ problem: expect.stringContaining("-max") });
    for (const value of ["-5", "-", "--", "-x=1", "-h"])
      expect(parse("-rpc-addr", value)).toEqual({ given: { address: value }, rest: [] });
    expect(parse("-rpc-addr=-coalesce")).toEqual({ given: { address: "-coalesce" }, rest: [] });
    for (const following of ["-key=secret", "--key", "-kye=secret", "-coalesce"]) {
      const mistake = parse("-rpc-addr", following, "x");
      expect(mistake).toMatchObject({ problem: "Missing value for -rpc-addr." });
      expect(JSON.stringify(mistake)).not.toContain("secret");
    }
  });

  test("a boolean flag takes its value only after an equals sign", () => {
    expect(parse("-coalesce", "false")).toEqual({ given: { coalesce: true }, rest: ["false"] });
    expect(parse("-coalesce=false", "x")).toEqual({ given: { coalesce: false }, rest: ["x"] });
    for (const yes of ["1", "t", "T", "TRUE", "true", "True"])
      expect(parse(`-coalesce=${yes}`)).toMatchObject({ given: { coalesce: true } });
    for (const no of ["0", "f", "F", "FALSE", "false", "False"])
      expect(parse(`-coalesce=${no}`)).toMatchObject({ given: { coalesce: false } });
  });

  test("a repeated list flag collects all values, and a repeated string flag keeps the last", () => {
    expect(parse("-join=a", "--also", "b", "-join", "c")).toEqual({ given: { join: ["a", "b", "c"] }, rest: [] });
    expect(parse("-rpc-addr=a", "-rpc-addr=b")).toEqual({ given: { address: "b" }, rest: [] });
  });

  test("flag parsing stops at -- or at the first argument that is not a flag", () => {
    expect(parse("-coalesce", "name", "-coalesce=false")).toEqual({
      given: { coalesce: true },
      rest: ["name", "-coalesce=false"],
    });
    expect(parse("-", "-coalesce")).toEqual({ given: {}, rest: ["-", "-coalesce"] });
    expect(parse("--", "-coalesce")).toEqual({ given: {}, rest: ["-coalesce"] });
  });

  test.each([
    [["-nope"], "flag provided but not defined: -nope"],
    [["--nope=1"], "flag provided but not defined: -nope"],
    [["-hidden=1"], "flag provided but not defined: -hidden"],
    [["-rpc-addr"], "flag needs an argument: -rpc-addr"],
    [["---x"], "bad flag syntax: ---x"],
    [["-=x"], "bad flag syntax: -=x"],
    [["-coalesce=maybe"], 'invalid boolean value "maybe" for -coalesce: parse error'],
    [["-key=mistyped"], "invalid value for flag -key: must be longer"],
    [["-max=x"], 'invalid value "x" for flag -max: use an integer from 0 to 9'],
  ])("the invalid flags %j are rejected with an error in the style of Go's flag package", (args, problem) => {
    expect(parse(...args)).toEqual({ problem });
  });

  test("a flag error suggests the closest flag name or a valid duration", () => {
    expect(parse("-colaesce")).toEqual({
      problem: "flag provided but not defined: -colaesce",
      advice: "Did you mean -coalesce?",
    });
    expect(parse("-wait=5")).toMatchObject({ advice: "Write a duration such as 500ms, 30s or 1h30m." });
    expect(parse("-aslo=1")).toMatchObject({ advice: "Did you mean -also?" });
  });
});

test.each([
  ["shop 2 -force", "-force shop 2"],
  ["-node a shop -node b 2 -force", "-node a -node b -force shop 2"],
  ["shop -1", "shop -1"],
  ["shop -- -force 2", "-- shop -force 2"],
  ["-- shop -force", "-- shop -force"],
  ["shop 2 -node", "-node"],
  ["-nosuch shop", "-nosuch shop"],
])("late flags turn %j into %j", (typed, moved) => {
  expect(moveFlagsFirst(deployOptions, typed.split(" ")).join(" ")).toBe(moved);
});
