/** What operators do by the HTTP API, over a stand-in for the agent. */

import { expect, test } from "vitest";
import { AgentStandIn } from "../../support/fakes/agent-stand-in.ts";
import { ask, askJson, EventStream, serveDashboard } from "../../support/fakes/dashboard.ts";

const send = (method: string, body: unknown = {}) => ({ method, body: JSON.stringify(body) });
const key = "mhIIpCTdsqZ+N6eOTLKDYyq0Gqv4SqlH2YIhBj+ZxMM=";

test("the HTTP API forwards tag, force-leave, key and join requests to the agent", async () => {
  const { agent, url } = await serveDashboard();
  for (const [method, path, body] of [
    ["PUT", "/v1/tags", { set: { role: "db" }, remove: ["old"] }],
    ["POST", "/v1/force-leave/two?prune=true", undefined],
    ["POST", "/v1/keys", { key }],
    ["PUT", "/v1/keys", { key }],
    ["DELETE", "/v1/keys", { key }],
  ] as const)
    expect(await ask(`${url}${path}`, send(method, body)), path).toMatchObject({ status: 204, text: "" });
  expect(await askJson(`${url}/v1/join`, send("POST", { addresses: ["10.0.0.5"] }))).toEqual({ joined: 1 });
  expect(await askJson(`${url}/v1/keys`)).toEqual({ nodes: 2, keys: [{ key: "AAAA", nodes: 2, primaryNodes: 2 }] });
  expect(agent.calls).toEqual([
    ["updateTags", { role: "db" }, ["old"]],
    ["forceLeave", "two", true],
    ["requestKeys", "install", key],
    ["requestKeys", "use", key],
    ["requestKeys", "remove", key],
    ["join", ["10.0.0.5"], false],
    ["requestKeys", "list", ""],
  ]);
});

test("the HTTP API names a member that failed to change a key", async () => {
  const { agent, url } = await serveDashboard();
  const messages = new Map([["two", "Requested key is not in the keyring"]]);
  agent.keyReport = { ...agent.keyReport, messages, errorCount: 1, problem: "1/2 nodes reported failure" };
  expect((await askJson(`${url}/v1/keys`, send("PUT", { key }), 502)).detail).toBe(
    "1/2 nodes reported failure. For example, two: Requested key is not in the keyring",
  );
});

test.each([
  ["PUT", "/v1/tags", "{", "The request body is not JSON."],
  ["PUT", "/v1/tags", '{"sett":{}}', 'Unknown field "sett". Did you mean "set"?'],
  ["PUT", "/v1/tags", '{"set":{"role":1}}', 'The field "set.role" is wrong: expected string, received 1.'],
  [
    "PUT",
    "/v1/tags",
    '{"set":{"a=b":"c"}}',
    'The tag name "a=b" contains "=", which ends the name in commands and filters. Choose another name.',
  ],
  ["POST", "/v1/join", '{"addresses":[]}', 'The field "addresses" is wrong: give at least one address, not 0.'],
  ["POST", "/v1/join", "[]", 'The field "addresses" is wrong: expected "addresses", received undefined.'],
])("the HTTP API rejects %s %s with the body %s", async (method, path, body, detail) => {
  const { agent, url } = await serveDashboard();
  expect((await askJson(`${url}${path}`, { method, body }, 400)).detail).toBe(detail);
  expect(agent.calls).toEqual([]);
});

test("the HTTP API lists the allowed methods with status 405, and answers 404 for an unknown path", async () => {
  const { url } = await serveDashboard();
  const { headers, status, text } = await ask(`${url}/v1/keys`, send("PATCH"));
  expect([status, headers.allow]).toEqual([405, "GET, POST, PUT, DELETE"]);
  expect(JSON.parse(text).detail).toBe("/v1/keys does not take PATCH, but GET, POST, PUT, DELETE.");
  expect((await askJson(`${url}/v1/member`, {}, 404)).detail).toBe(
    "There is no /v1/member. GET /v1/openapi.json lists all addresses.",
  );
});

test("GET /v1/plugins returns an empty list and stays connected if the agent does not support plugins", async () => {
  const { url } = await serveDashboard();
  expect(await askJson(`${url}/v1/plugins`)).toEqual({ plugins: [] });
  expect((await askJson(`${url}/v1/agent`)).connected).toBe(true);
});

test("GET /v1/logs streams the log to several clients at different levels", async () => {
  const agent = new AgentStandIn();
  const log = (level: "INFO" | "WARN", text: string) =>
    agent.logs.append(level, `2026/01/01 12:00:00 [${level}] ${text}`);
  log("INFO", "first");
  log("WARN", "second");
  const { url } = await serveDashboard({}, agent);
  const all = await EventStream.open(`${url}/v1/logs`);
  expect((await all.next()).data).toEqual({ level: "INFO", line: "2026/01/01 12:00:00 [INFO] first" });
  const warnings = await EventStream.open(`${url}/v1/logs?level=warn`);
  expect((await warnings.next()).data.line).toContain("second");
  log("INFO", "third");
  log("WARN", "fourth");
  expect((await warnings.next()).data.line).toContain("fourth");
  const lines = [await all.next(), await all.next(), await all.next()].map(({ data }) => data.line.slice(-6).trim());
  expect(lines).toEqual(["second", "third", "fourth"]);
});
