/** The cache of compiled code, with the real loader and a small bundle in place of the command. */

import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, copyFileSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { describe, expect, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

async function setUp() {
  const home = await sandbox.folder();
  const [loader, bundle] = [join(home, "serf.cjs"), join(home, "serf-command.cjs")];
  const cache = join(home, ".cache/serf-ts/serf-command.cjs.members");
  const install = (word: string) => writeFileSync(bundle, `process.stdout.write("${word}")`);
  const run = (env = {}) =>
    execFileSync(process.execPath, [loader, "members"], { env: { HOME: home, ...env }, encoding: "utf8" });
  copyFileSync(join(import.meta.dirname, "../../../dist/serf.cjs"), loader);
  install("cached");
  run();
  // Of the same length, so that V8 notices nothing.
  install("source");
  /** Makes the cache valid for the new source. The output then shows which was used. */
  const forge = () => {
    const bytes = readFileSync(cache);
    bytes.writeUInt32LE(crc32(bytes.subarray(4), crc32(readFileSync(bundle), crc32(process.version + process.arch))));
    writeFileSync(cache, bytes);
  };
  return { cache, forge, home, run };
}

test("the command refuses an older Node before it loads anything", async () => {
  const { home, run } = await setUp();
  writeFileSync(join(home, "old.cjs"), 'Object.defineProperty(process.versions, "node", { value: "24.9.0" })');
  expect(() => run({ NODE_OPTIONS: `--require=${join(home, "old.cjs")}` })).toThrow(
    `serf-ts needs Node.js 26 or later, but ${process.execPath} is 24.9.0.`,
  );
});

describe.skipIf(process.platform === "win32")("the cache of compiled code", () => {
  test("a command runs its cached code, unless that is turned off", async () => {
    const { forge, run } = await setUp();
    forge();
    expect([run(), run({ NODE_DISABLE_COMPILE_CACHE: "1" })]).toEqual(["cached", "source"]);
  });

  test("the cache of another version is not used", async () => {
    expect((await setUp()).run()).toBe("source");
  });

  test.each<[string, (cache: string) => void]>([
    [
      "is damaged",
      (cache) => writeFileSync(cache, readFileSync(cache, "latin1").replace("cached", "broken"), "latin1"),
    ],
    ["is empty", (cache) => writeFileSync(cache, "")],
    ["others can write", (cache) => chmodSync(cache, 0o620)],
    ["lies in a folder for everyone", (cache) => chmodSync(dirname(cache), 0o1777)],
    ["lies below a folder that others can write", (cache) => chmodSync(join(cache, "../../.."), 0o777)],
  ])("a cache that %s is not used", async (_, spoil) => {
    const { cache, forge, run } = await setUp();
    forge();
    spoil(cache);
    expect(run()).toBe("source");
  });

  test.skipIf(process.geteuid?.() !== 0)("root neither reads nor writes a cache in another user's home", async () => {
    const { forge, home, run } = await setUp();
    forge();
    chownSync(home, 65_534, 65_534);
    expect(run()).toBe("source");
    rmSync(join(home, ".cache"), { recursive: true });
    expect([run(), existsSync(join(home, ".cache"))]).toEqual(["source", false]);
  });

  test("a cache that does not fit leaves no file", async () => {
    const { cache, home } = await setUp();
    const limited = ["-c", 'ulimit -f 0; exec "$@"', "sh", process.execPath, join(home, "serf.cjs"), "members"];
    expect([`${execFileSync("/bin/sh", limited, { env: { HOME: home } })}`, existsSync(cache)]).toEqual([
      "source",
      false,
    ]);
  });

  test("a command works without a place for its cache, and creates no home", async () => {
    const { cache, home, run } = await setUp();
    for (const HOME of ["", "relative", cache, join(home, "none")]) expect(run({ HOME })).toBe("source");
    expect(existsSync(join(home, "none"))).toBe(false);
  });
});
