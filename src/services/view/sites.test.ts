import { expect, test } from "vitest";
import { describeProbes, sitesOf } from "./sites.ts";

const dayMs = 86_400_000;
const answers = { works: "HTTP 200", redirects: "HTTP 301", fails: "HTTP 502" };

/** Each word describes one member as "RESULT" or "RESULT:HEALTH", where RESULT is the state of its URL. */
function instancesOf(words: string) {
  return words.split(" ").map((word, at) => {
    const [state, health = "up"] = word.split(":") as [keyof typeof answers, string?];
    const urlResult = answers[state] && { state, answer: answers[state] };
    const weight = health === "drained" ? 0 : 1;
    return { service: "shop", node: `web-${at + 1}`, url: "https://shop.example/", health, weight, urlResult } as never;
  });
}

test.each([
  ["works unknown", "works"],
  ["works fails", "partly"],
  ["fails unknown", "down"],
  ["fails redirects", "down"],
  ["fails:down", "down"],
  ["fails works:failed", "down"],
  ["fails works:maintenance", "partly"],
  ["redirects", "redirects"],
  ["unknown", "unknown"],
  ["unknown fails:maintenance", "unknown"],
  ["fails:maintenance fails:drained", "down, resting"],
  ["fails:failed works:leaving", ""],
])("a site whose members see %s is '%s'", (words, expected) => {
  const shown = sitesOf(instancesOf(words), 0).map(({ isResting, state }) => state + (isResting ? ", resting" : ""));
  expect(shown.join()).toBe(expected);
});

test.each([
  [90, 14.1, false],
  [90, 13.9, true],
  [6, 1.6, false],
  [6, 1.4, true],
])("a certificate for %d days with %d days left is expiring: %s", (days, left, isExpiring) => {
  const certificate = { fromMs: (left - days) * dayMs, untilMs: left * dayMs };
  const instance = { ...(instancesOf("works") as object[])[0], urlResult: { state: "works", certificate } };
  expect(sitesOf([instance as never], 0)[0]!.certificate).toEqual({ untilMs: left * dayMs, isExpiring });
});

test("a renewed certificate outranks the one that a failing member remembers", () => {
  const [works, fails] = instancesOf("works fails") as object[];
  const seeing = (state: string, days: number) => ({
    state,
    certificate: { fromMs: -dayMs * 80, untilMs: days * dayMs },
  });
  const instances = [
    { ...works, urlResult: seeing("works", 89) },
    { ...fails, urlResult: seeing("fails", 1) },
  ];
  expect(sitesOf(instances as never, 0)[0]!.certificate).toEqual({ untilMs: 89 * dayMs, isExpiring: false });
});

test("a message names the first members that see an answer", () => {
  const [site] = sitesOf(instancesOf("fails fails works fails fails fails"), 0);
  expect(describeProbes(site!, "fails")).toBe("HTTP 502 on web-1, web-2, web-4 and 2 more");
});
