import { describe, expect, test } from "vitest";
import { keepCompiledCode } from "./compiled-code.ts";

describe("compile cache", () => {
  test("compiled code is cached in the user's cache directory", () => {
    expect(folderFor({ HOME: "/home/ada" })).toBe("/home/ada/.cache/serf-ts");
    expect(folderFor({ HOME: "/home/ada", XDG_CACHE_HOME: "/var/cache/ada" })).toBe("/var/cache/ada/serf-ts");
  });

  test("the compile cache ignores a relative HOME or XDG_CACHE_HOME", () => {
    expect(folderFor({ HOME: "/home/ada", XDG_CACHE_HOME: "caches" })).toBe("/home/ada/.cache/serf-ts");
    expect(folderFor({ HOME: "." })).toBeUndefined();
  });

  test("there is no compile cache for a user without a home directory", () => {
    expect(folderFor({})).toBeUndefined();
    expect(folderFor({ HOME: "", XDG_CACHE_HOME: "" })).toBeUndefined();
  });

  test("enabling the compile cache does not throw on a Node version without one", () => {
    expect(() => keepCompiledCode({ HOME: "/home/ada" }, null)).not.toThrow();
  });
});

function folderFor(environment: NodeJS.ProcessEnv): string | undefined {
  let named: string | undefined;
  keepCompiledCode(environment, (folder) => {
    named = folder;
  });
  return named;
}
