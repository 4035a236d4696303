import { expect, test } from "vitest";
import { addJson, findOption, type OptionSource } from "../../base/options/options.ts";
import { agentOptions } from "./agent-options.ts";

const hourMs = 3_600_000;

test.each<[string, unknown, unknown]>([
  ["reconnect_timeout", "87600h", 87_600 * hourMs],
  ["reconnect_timeout", "-1s", 0],
  ["tombstone_timeout", "2562047h", 2_562_047 * hourMs],
  ["reconnect_interval", "9999h", 9_999 * hourMs],
  ["reconnect_interval", "0s", 30_000],
  ["broadcast_timeout", "1h", hourMs],
  ["retry_interval", "-1s", 0],
  ["retry_max_attempts", -1, 0],
  ["retry_max_attempts", 99_999_999_999, 2 ** 31 - 1],
  ["protocol", 0, 5],
  ["query_size_limit", 1_048_576, 65_535],
  ["query_response_size_limit", 1_048_576, 65_535],
  ["tags", { rack: null }, { rack: "" }],
  ["retry_join", ["a", null], ["a", ""]],
  ["event_handlers", [null], [""]],
])("the configuration key %s accepts %j, as HashiCorp Serf does", (key, given, value) => {
  const source: OptionSource = {};
  expect(addJson(agentOptions, source, findOption(agentOptions, "key", key)!, given)).toBeUndefined();
  expect(Object.values(source)).toEqual([value]);
});
