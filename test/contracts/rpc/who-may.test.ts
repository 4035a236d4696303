/**
 * Every RPC command and HTTP route, with who may use it. A new one fails here until it is in these tables and in
 * docs/SECURITY.md. `tidy/security-page` has the actions of `plugin`, and `interop/plugins/plugin-access` has real users.
 */

import { readFileSync } from "node:fs";
import { Hono } from "hono";
import { expect, onTestFinished, test, vi } from "vitest";
import { createAgent } from "../../../src/agent/index.ts";
import { messageOf } from "../../../src/base/errors.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { pageFiles } from "../../../src/dashboard/page/index.ts";
import { Receiver } from "../../../src/plugins/built-in/webhook/receiver.ts";
import { commandDeclaration, commands } from "../../../src/rpc/commands.ts";
import { treatClientsAsStrangers } from "../../support/agents/as-stranger.ts";
import { serveDashboard } from "../../support/fakes/dashboard.ts";
import { leaseQuietAddress } from "../../support/network/quiet-address.ts";

const list = (text: string) => text.split(/,\s+/);

const rpc = {
  "the owner": list("list-keys, install-key, use-key, remove-key, register, deregister, monitor, plugin-logs"),
  "the owner, and signers": list("run"),
  "the deploy's script and the owner": list("cutover"),
  "depends on the action": list("plugin"),
  all: list(`handshake, auth, members, members-filtered, get-coordinate, stats, telemetry, checks, examine, failure,
    routes, stream, stop, event, query, respond, run-payload, tags, maintenance, join, force-leave, leave`),
};

const dashboard = {
  all: list("GET /healthz, GET /readyz, GET /style.css, GET /login.js"),
  "local programs": list(`GET /metrics, GET /v1/http_sd, GET /v1/members, GET /v1/members/NAME, GET /v1/services,
    GET /v1/services/NAME, GET /v1/openapi.json`),
  "holders of the token": [
    ...pageFiles.flatMap(({ path }) => (path === "/style.css" ? [] : `GET ${path}`)),
    ...list(`POST /, GET /login, POST /login, GET /v1/service-details/NAME, GET /v1/instance-lists,
      GET /v1/outages, GET /v1/balancers, GET /v1/statuses,
      GET /v1/checks/NAME, GET /v1/coordinates, GET /v1/history, GET /v1/events, GET /v1/runs, GET /v1/runs/NAME,
      GET /v1/deploys, GET /v1/deploys/NAME, GET /v1/rollbacks/NAME,
      GET /v1/agent, GET /v1/doctor, GET /v1/logs, GET /v1/plugins`),
  ],
  "holders of the token, unless the dashboard has `-read-only`":
    list(`POST /v1/events/NAME, POST /v1/queries/NAME, POST /v1/runs/NAME,
    DELETE /v1/runs/NAME, POST /v1/deploys/NAME, POST /v1/rollbacks/NAME,
    PUT /v1/tags, POST /v1/join, POST /v1/force-leave/NAME,
    DELETE /v1/missing, DELETE /v1/statuses/NAME, GET /v1/keys, POST /v1/keys, PUT /v1/keys, DELETE /v1/keys`),
};

const webhook = {
  "holders of the plugin's `token`, for the allowed names": list("POST /event/NAME, POST /query/NAME"),
};

function byName(table: Record<string, readonly string[]>): Record<string, string> {
  return Object.fromEntries(Object.entries(table).flatMap(([who, names]) => names.map((name) => [name, who])));
}

test("every RPC command is listed", () => {
  expect(Object.values(rpc).flat().sort()).toEqual(Object.keys(commands).sort());
});

const restricted = [...rpc["the owner"], ...rpc["the owner, and signers"], ...rpc["the deploy's script and the owner"]];

test.each([
  ["the owner", [], ["stats", "checks", "examine"]],
  ["another client", restricted, []],
])("the agent refuses %s exactly the RPC commands that the list says", async (who, expected, expectedTelling) => {
  const eventHandlers = ["user=false hush"];
  const services = [JSON.stringify({ name: "db", port: 1, check: { command: "echo hush; false" } })];
  const common = { nodeName: "a", bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0" };
  const agent = await createAgent({ ...common, eventHandlers, retryJoin: ["exec=echo hush >&2; false"], services });
  onTestFinished(() => agent.shutdown());
  await agent.userEvent("a", "", { coalesce: false });
  await expect.poll(() => JSON.stringify(agent.metrics())).toContain("agent.invoke.");
  await expect.poll(() => agent.health.checks()).toMatchObject([{ output: "hush" }]);
  await expect.poll(() => agent.joinStatus.lastFailure).toContain("exited with code 1");
  if (who !== "the owner") treatClientsAsStrangers(agent.rpcAddress);
  const requests: Record<string, object> = {
    cutover: { ID: "a", Step: "look" },
    examine: { Nodes: ["a"] },
    run: { Action: "run", ID: "a" },
  };
  const refused: string[] = [];
  const telling: string[] = [];
  for (const name of Object.keys(byName(rpc)).filter((one) => one !== "plugin")) {
    const request = commandDeclaration(name as never).request && (requests[name] ?? {});
    const client = await connectSerf({ address: agent.rpcAddress });
    const said = await client.agentLink.call(name as "auth", request as never).then(JSON.stringify, messageOf);
    await client.close();
    expect(said ?? "", name).not.toMatch(/^[^{]*(connection|closed|Unsupported command)/);
    if (said?.includes("owner may")) refused.push(name);
    if (said?.includes("hush")) telling.push(name);
  }
  expect([refused, telling]).toEqual([expected, expectedTelling]);
});

test("the agent logs a wrong RPC key, but not the key, and only once for many attempts", async () => {
  const log: string[] = [];
  const options = { nodeName: "a", bind: await leaseQuietAddress(), rpcAddress: "127.0.0.1:0", rpcAuthKey: "right" };
  const agent = await createAgent(options, { printLine: (line) => log.push(line) });
  onTestFinished(() => agent.shutdown());
  for (const authKey of ["hush-1", "hush-2", "hush-3"])
    await expect(connectSerf({ address: agent.rpcAddress, authKey })).rejects.toThrow("Invalid authentication token");
  expect(log.filter((line) => /WARN|hush/.test(line))).toEqual([
    expect.stringMatching(/Wrong rpc_auth key from ipc.client: 127.0.0.1:\d+$/),
  ]);
});

test("every route of the dashboard is listed, and admits whom the list says", async () => {
  const mounted = vi.spyOn(Hono.prototype, "route");
  const { token, url } = await serveDashboard({ token: "", readOnly: true });
  const withGivenToken = await serveDashboard({ token });
  const { routes } = mounted.mock.contexts[0] as Hono;
  const names = new Set(routes.map(({ method, path }) => `${method} ${path.replace(":name", "NAME")}`));
  // This is the middleware of all requests.
  names.delete("ALL /*");
  const found: Record<string, keyof typeof dashboard> = {};
  for (const name of names) {
    const [method, path] = name.split(" ") as [string, string];
    const statusWith = async (headers: Record<string, string>, at = url) => {
      const response = await fetch(at + path, { method, headers });
      await response.body?.cancel();
      return response.status;
    };
    if ((await statusWith({}, withGivenToken.url)) !== 401) found[name] = "all";
    else if ((await statusWith({})) !== 401) found[name] = "local programs";
    else if ((await statusWith({ authorization: `Bearer ${token}` })) !== 403) found[name] = "holders of the token";
    else found[name] = "holders of the token, unless the dashboard has `-read-only`";
  }
  expect(found).toEqual(byName(dashboard));
});

test("the plugin webhook offers the listed routes, and answers no path without its token", () => {
  const options = { token: "token", rate: 100, eventsAllowed: ["NAME"], queriesAllowed: ["NAME"] };
  const receiver = new Receiver(options as never, { nowMs: () => 0 } as never);
  const admit = (name: string, authorization = "Bearer token") => {
    const [method, target] = name.split(" ") as [string, string];
    return receiver.admit({ method, target, authorization, contentType: "", address: "127.0.0.1" });
  };
  const names = Object.values(webhook).flat();
  expect(JSON.stringify(admit("GET /")).match(/[A-Z]+ \/[\w/]+/g)).toEqual(names);
  for (const name of [...names, "GET /"]) expect(admit(name, "")).toMatchObject({ status: 401 });
  for (const name of names) expect([admit(name), admit(`${name}2`)]).toMatchObject([{ name: "NAME" }, { status: 403 }]);
});

test.each([
  ["RPC", rpc],
  // The page calls these "all other routes".
  ["Dashboard", { ...dashboard, "holders of the token": [] }],
  ["The `webhook` plugin", webhook],
])("docs/SECURITY.md agrees with the list for %s", (kind, table) => {
  const page = readFileSync(new URL("../../../docs/SECURITY.md", import.meta.url), "utf8");
  const rows = [...page.matchAll(new RegExp(`^\\| ${kind} \\| (.*) \\| (.*?)(?:\\. .*)? \\|$`, "gm"))];
  const stated = rows.flatMap(([, names = "", who]) => [...names.matchAll(/`(.+?)`/g)].map(([, name]) => [name, who]));
  expect(stated.sort()).toEqual(Object.entries(byName(table)).sort());
});
