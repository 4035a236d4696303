import { expect, test } from "vitest";
import { splitNames, splitTagFilters } from "./form-values.ts";

test.each([
  ["web-2, web-3", ["web-2", "web-3"]],
  [" web-2,web-3 db,", ["web-2", "web-3", "db"]],
  ["web-\\d{1,2},db", ["web-\\d{1,2}", "db"]],
  ["", []],
])("the members %j are %j", (text, names) => {
  expect(splitNames(text)).toEqual(names);
});

test.each([
  ["role=web, zone=a,", ["role=web", "zone=a"]],
  ["role=web,zone=a", ["role=web", "zone=a"]],
  ["zones=a,b rack=\\d{1,2}", ["zones=a,b", "rack=\\d{1,2}"]],
])("the tag filters %j are %j", (text, filters) => {
  expect(splitTagFilters(text)).toEqual(filters);
});
