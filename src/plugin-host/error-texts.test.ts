import { expect, test } from "vitest";
import { describeUnknownInstance, isUnknownInstanceWithoutSuggestion } from "./error-texts.ts";

test("the error for an unknown instance is recognized unless it suggests another instance", () => {
  expect(isUnknownInstanceWithoutSuggestion(describeUnknownInstance("instal", ["haproxy"]))).toBe(true);
  expect(isUnknownInstanceWithoutSuggestion(describeUnknownInstance("haprox", ["haproxy"]))).toBe(false);
  expect(isUnknownInstanceWithoutSuggestion('Unknown plugin action "x"')).toBe(false);
});

test("the errors keep the wording that released agents send and released commands read", () => {
  const released = 'No plugin instance named "instal". "serf plugin list" shows all instances';
  expect(describeUnknownInstance("instal", [])).toBe(released);
  expect(isUnknownInstanceWithoutSuggestion(released)).toBe(true);
});
