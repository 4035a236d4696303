/** Only `src/services/status` decides whether a service is down. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const src = join(import.meta.dirname, "../../src");
const read = (path: string) => readFileSync(join(src, path), "utf8").replace(/\/\*[\s\S]*?\*\/|\s\/\/.*/g, "");
const readers = readdirSync(src, { recursive: true, encoding: "utf8" }).filter(
  (path) =>
    /^(dashboard\/|doctor\/|plugins\/built-in\/(webhook|dashboard)\/|cli\/commands\/(services|doctor)\.)/.test(path) &&
    /(?<!\.test)\.tsx?$/.test(path),
);

/** Each rule has an example of what it forbids. */
const rules: Record<string, readonly [RegExp, string]> = {
  "compares a count of working instances with 0": [/\b(serving|available) (===|>|!==) 0/, "serving === 0"],
  "asks whether any or all instances serve": [
    /\.(some|every)\([^;]{0,40}\b(serving|isResting|isOutOfRotation)\b/,
    "instances.some(({ serving }) => serving)",
  ],
  "collects the services that have a serving instance": [
    /new Set\([^;]*\bserving\b/,
    "new Set(all.filter((one) => one.serving))",
  ],
  "makes a status": [/(?<!example: .*)\bstatus: "(up|degraded|down|maintenance)"/, '{ status: "down" }'],
  "decides by the words of a cause": [/\bcause\.(includes|startsWith|match)\(/, 'cause.includes("has failed")'],
};

test.each(Object.entries(rules))("no reader of statuses %s", (_, [pattern, example]) => {
  expect([pattern.test(example), readers.length > 100]).toEqual([true, true]);
  expect(readers.filter((path) => pattern.test(read(path)))).toEqual([]);
});

test("the dashboard and the webhook each run one tracker", () => {
  expect(readers.filter((path) => read(path).includes("new OutageTracker(")).sort()).toEqual([
    "dashboard/history/outage-log.ts",
    "plugins/built-in/webhook/alerts.ts",
  ]);
});
