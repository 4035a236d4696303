import { expect, test } from "vitest";
import type { PluginAccess } from "../agent/rpc/served-agent.ts";
import { actionRules } from "./plugin-access.ts";
import { PluginCommands } from "./plugin-commands.ts";

const options = [
  { type: "text", value: "password" },
  { type: "list", value: ["password"] },
  { type: "duration", value: "5s" },
  { type: "integer", value: 7 },
  { type: "text" },
];

/** Creates a fake agent with the plugin "web", and one client. */
function setUp(access: PluginAccess, client: "the owner" | "another user") {
  const performed: unknown[] = [];
  const logged: string[] = [];
  const act = async (what: unknown) => void performed.push(what);
  const description = { options, actions: { status: { open: true }, render: {} } };
  const instance = { description, state: "running", session: { call: act }, logs: { lines: () => [] } };
  const changes = { install: act, upgrade: act, configure: act, enable: act, disable: act, remove: act };
  const admin = { ...changes, find: () => instance, describe: async () => ({ description, instance }) };
  const host = { instances: new Map(), options: { builtIn: {} }, view: () => ({}) };
  const commands = new PluginCommands(host as never, admin as never, access);
  const caller = {
    whyNotOwner: async () => (client === "the owner" ? undefined : "it runs as user 1000"),
    refused: (message: string) => void logged.push(message),
  };
  const input = {
    name: "web",
    what: "web",
    as: "",
    source: "",
    options: [],
    word: "",
    npm: false,
    action: "render",
    words: [],
  };
  const perform = (action: string, more = {}) => commands.perform(action, { ...input, ...more }, caller);
  return { logged, perform, performed };
}

test.each([
  ["owner", "the owner", []],
  ["owner", "another user", ["logs", "install", "upgrade", "configure", "enable", "disable", "remove", "call"]],
  ["anyone", "another user", []],
  ["files", "the owner", ["install", "upgrade", "configure", "enable", "disable", "remove"]],
  ["files", "another user", ["logs", "install", "upgrade", "configure", "enable", "disable", "remove", "call"]],
] as const)("with plugin_access=%s, %s is refused exactly the plugin actions %j", async (access, client, expected) => {
  const refused: string[] = [];
  for (const action of Object.keys(actionRules)) {
    const { logged, perform, performed } = setUp(access, client);
    await perform(action).catch(({ code, message }) => {
      expect([code, logged, performed]).toEqual(["PLUGIN_REFUSED", [message], []]);
      refused.push(action);
    });
  }
  expect(refused).toEqual(expected);
});

test("another user can call only those actions of a plugin that are declared open", async () => {
  const { perform, performed } = setUp("owner", "another user");
  await perform("call", { action: "status" });
  for (const action of ["render", "undeclared"])
    await expect(perform("call", { action })).rejects.toThrow(
      `"plugin web ${action}". This client is not, because it runs as`,
    );
  await expect(perform("configure", { action: "status" })).rejects.toThrow('may use "plugin configure"');
  expect(performed).toHaveLength(1);
});

test.each([
  ["owner", "the owner", ["password", ["password"]]],
  ["anyone", "another user", ["password", ["password"]]],
  ["owner", "another user", ["(set)", "(set)"]],
  ["files", "another user", ["(set)", "(set)"]],
] as const)("with plugin_access=%s, %s sees a plugin's strings and lists as %j", async (access, client, texts) => {
  const info = (await setUp(access, client).perform("info")) as { options: typeof options };
  expect(info.options.map(({ value }) => value)).toEqual([...texts, "5s", 7, undefined]);
});

test("an unknown plugin action and invalid input are refused even for the owner", async () => {
  const { perform } = setUp("owner", "the owner");
  await expect(perform("constructor")).rejects.toMatchObject({ code: "INVALID_OPTION" });
  await expect(perform("install", { what: 7 })).rejects.toMatchObject({ code: "INVALID_OPTION" });
});
