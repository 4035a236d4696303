import { expect, test } from "vitest";
import { type RawSource, rawEnvironment, rawWords } from "./raw-input.ts";

function source(platform: string, text: string): RawSource {
  return { platform, read: () => Buffer.from(text, "latin1") };
}

const given = source("linux", "node\0--title=x\0serf.cjs\0event\0Gr\xfcn\0a=\xef\xbf\xbd\0");

test("arguments that are not UTF-8 keep their bytes on Linux", () => {
  expect(rawWords(["event", "Gr\ufffdn", "a=\ufffd"], given)).toEqual(["event", "Gr\udcfcn", "a=\ufffd"]);
});

test("valid UTF-8 arguments are passed on unchanged", () => {
  const words = ["event", "grün"];
  expect(rawWords(words, given)).toBe(words);
});

test("bytes lost from arguments are detected on macOS, and arguments on Windows stay unchanged", () => {
  expect(rawWords(["Gr\ufffdn"], source("darwin", ""))).toBeUndefined();
  expect(rawWords(["Gr\ufffdn"], source("win32", ""))).toEqual(["Gr\ufffdn"]);
});

test("environment variables that are not UTF-8 keep their bytes on Linux", () => {
  const environ = source("linux", "SERF_TAGS=a=Gr\xfcn\nb=1\0HOME=\0");
  expect(rawEnvironment({ SERF_TAGS: "a=Gr\ufffdn\nb=1", HOME: "" }, environ)).toEqual({
    SERF_TAGS: "a=Gr\udcfcn\nb=1",
    HOME: "",
  });
  const plain = { HOME: "/" };
  expect(rawEnvironment(plain, environ)).toBe(plain);
});
