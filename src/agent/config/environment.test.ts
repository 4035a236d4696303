import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { type Option, variableOf } from "../../base/options/options.ts";
import { agentOptions } from "../options/agent-options.ts";
import { loadConfig } from "./config.ts";
import { readEnvironment } from "./environment.ts";

function configFile(content: object): string {
  const folder = mkdtempSync(join(tmpdir(), "serf-ts-environment-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "agent.json");
  writeFileSync(path, JSON.stringify(content));
  return path;
}

describe("environment variables", () => {
  test("every agent option has its own environment variable", () => {
    const variables = Object.values<Option<unknown>>(agentOptions).map(variableOf);
    expect(variables).not.toContain(undefined);
    expect(new Set(variables).size).toBe(variables.length);
    expect(variables).toEqual(
      expect.arrayContaining(["SERF_BIND", "SERF_NODE_NAME", "SERF_RPC_ADDR", "SERF_RPC_AUTH", "SERF_MDNS_INTERFACE"]),
    );
  });

  test("environment variables set options of every type", () => {
    const { source } = readEnvironment({
      SERF_NODE_NAME: "a",
      SERF_PROTOCOL: "4",
      SERF_RETRY_INTERVAL: "1m30s",
      SERF_LOG_LEVEL: "debug",
      SERF_ENABLE_COMPRESSION: "false",
      SERF_MDNS_DISABLE_IPV6: "1",
      SERF_START_JOIN: "[::1]:7946, 10.0.0.1,",
      SERF_TAGS: "role=web,dc=eu=1",
      SERF_EVENT_HANDLERS: "member-join,member-leave=change.sh\nlog.sh a, b",
    });
    expect(source).toEqual({
      nodeName: "a",
      protocolVersion: 4,
      retryIntervalMs: 90_000,
      logLevel: "DEBUG",
      compression: false,
      mdnsDisableIpv6: true,
      startJoin: ["[::1]:7946", "10.0.0.1"],
      tags: { role: "web", dc: "eu=1" },
      eventHandlers: ["member-join,member-leave=change.sh", "log.sh a, b"],
    });
  });

  test("an environment variable can give a list line by line, so that entries can contain commas", () => {
    expect(readEnvironment({ SERF_TAGS: "zones=a,b\n" }).source).toEqual({ tags: { zones: "a,b" } });
  });

  test("environment variables override files, flags override both, and their lists are concatenated", () => {
    const path = configFile({ node_name: "file", bind: "10.0.0.1", profile: "wan", start_join: ["1"] });
    const environment = { SERF_CONFIG_FILE: path, SERF_NODE_NAME: "env", SERF_BIND: "10.0.0.2", SERF_START_JOIN: "2" };
    const { config } = loadConfig({ nodeName: "flag", startJoin: ["3"] }, "host", environment);
    expect(config).toMatchObject({ nodeName: "flag", bind: "10.0.0.2", profile: "wan", startJoin: ["1", "2", "3"] });
  });

  test("the file in SERF_CONFIG_FILE is read before the configuration files given by flags", () => {
    const [weaker, stronger] = [configFile({ label: "a", bind: "::1" }), configFile({ label: "b" })];
    const { config } = loadConfig({ configPaths: [stronger] }, "host", { SERF_CONFIG_FILE: weaker });
    expect(config).toMatchObject({ label: "b", bind: "::1" });
  });

  test("an empty environment variable counts as unset", () => {
    expect(readEnvironment({ SERF_BIND: "", SERF_PROTOCOL: "" })).toEqual({ source: {}, notices: [] });
  });

  test("the notice about environment variables lists their names, never their values", () => {
    expect(readEnvironment({ SERF_RPC_AUTH: "secret", SERF_BIND: "::1" }).notices).toEqual([
      "Using SERF_BIND, SERF_RPC_AUTH from the environment",
    ]);
  });

  test.each([
    ["SERF_PROTOCOL", "9", "must be an integer from 2 to 5, is 9"],
    ["SERF_RETRY_INTERVAL", "5", 'time: missing unit in duration "5"'],
    ["SERF_REPLAY_ON_JOIN", "maybe", 'must be true or false, is "maybe"'],
    ["SERF_TAGS", "a=b,c", 'must be key=value, is "c"'],
    ["SERF_ENCRYPT_KEY", "c2VjcmV0", "must be 16, 24 or 32 bytes in base64, is 6 bytes"],
  ])("an invalid value of %s is rejected with the name of the variable", (variable, text, problem) => {
    expect(() => readEnvironment({ [variable]: text })).toThrow(
      expect.objectContaining({
        code: "INVALID_OPTION",
        message: `Invalid environment variable ${variable}: ${problem}`,
      }),
    );
  });

  test.each([
    ["SERF_NODE_NMAE", "SERF_NODE_NAME"],
    ["SERF_NODE", "SERF_NODE_NAME"],
    ["SERF_JOIN", "SERF_START_JOIN"],
    ["SERF_TAG", "SERF_TAGS"],
    ["SERF_SNAPSHOT", "SERF_SNAPSHOT_PATH"],
    ["SERF_MDNS_IFACE", "SERF_MDNS_INTERFACE"],
  ])("the unknown environment variable %s gets a warning that suggests %s", (variable, meant) => {
    expect(readEnvironment({ [variable]: "x" })).toEqual({
      source: {},
      notices: [`Warning: Unknown environment variable ${variable}. Did you mean ${meant}?`],
    });
  });

  test.each([
    "SERF_EVENT",
    "SERF_SELF_NAME",
    "SERF_SELF_ROLE",
    "SERF_TAG_ROLE",
    "SERF_USER_EVENT",
    "SERF_USER_LTIME",
    "SERF_QUERY_NAME",
    "SERF_QUERY_LTIME",
    "SERF_TS_REQUIRE_PEERS",
    "SERF_PORT_7946_TCP_ADDR",
    "SERF_SERVICE_HOST",
    "PATH",
  ])("the unrelated environment variable %s is ignored without a warning", (variable) => {
    expect(readEnvironment({ [variable]: "x" })).toEqual({ source: {}, notices: [] });
  });
});

test.each([
  "member-join,member-leave=change.sh",
  "user:a,user:b=cut -d, -f1,2",
  "user=echo 'a,user=b' \"c,user=d\" e\\,user=f",
  "*=LIST=a,b run.sh",
  "log.sh a,b",
  "user:a=logger role=web,user=bob",
  '{"events": "user,query", "script": "x"}',
])("a single event handler in the environment is not split at its commas: %s", (handler) => {
  expect(readEnvironment({ SERF_EVENT_HANDLERS: handler }).source).toEqual({ eventHandlers: [handler] });
});

test.each([
  [["user:a=/bin/x", "user:b=/bin/y"]],
  [["user:a=x --fast", "member-join,member-leave=y", "./z"]],
  [["/bin/all.sh", "query:load=uptime"]],
  [["a.sh", "b.sh"]],
  [["sh a.sh", "sh b.sh"]],
])("commas separate the event handlers %j in the environment", (eventHandlers) => {
  for (const text of [eventHandlers.join(","), `,${eventHandlers.join(", ")},\r`])
    expect(readEnvironment({ SERF_EVENT_HANDLERS: text }).source).toEqual({ eventHandlers });
});
