import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import {
  eventCommand,
  forceLeaveCommand,
  queryCommand,
  registerCommand,
} from "../../../src/dashboard/page/command-line.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { start } from "../runs/run-cluster.ts";

const local = "127.0.0.1:7373";

test("the dashboard quotes a suggested command so that a shell reads the intended arguments", () => {
  const payload = `it's 'so' "$HOME" \`id\` ; rm\n*`;
  const command = eventCommand({ name: "a b", payload, coalesce: false }, "10.0.0.5:7373");
  const words = execFileSync("sh", ["-c", command.replace(/^serf/, "printf '%s\\0'")], { encoding: "utf8" });
  expect(words.split("\0").slice(0, -1)).toEqual([
    "event",
    "-rpc-addr=10.0.0.5:7373",
    "-coalesce=false",
    "a b",
    payload,
  ]);
});

test("a command suggested by the dashboard has only the flags that differ from the defaults", () => {
  const query = { name: "load", payload: "", nodes: [], tags: [], timeout: "" };
  expect(queryCommand(query, local)).toBe("serf query load");
  expect(queryCommand({ ...query, nodes: ["a", "b"], tags: ["role=web"], timeout: "5s" }, local)).toBe(
    "serf query -timeout=5s -node=a -node=b -tag=role=web load",
  );
});

test("a command suggested by the dashboard puts -- before a name that begins with a dash", () => {
  expect(forceLeaveCommand("-prune", local)).toBe("serf force-leave -- -prune");
});

test("a copied command has no control characters, and a shell still reads the same name", () => {
  const name = "a'\x15\x1b[201~\u202eb";
  const command = forceLeaveCommand(name, local);
  expect(command).toMatch(/^[ -~]+$/);
  expect(execFileSync("sh", ["-c", command.replace("serf force-leave", "printf %s")]).toString()).toBe(name);
});

test("the command on the empty page of services declares a service on the running agent", async () => {
  const { agents, client } = await start("true", [{}]);
  const [, ...words] = registerCommand(agents[0]!.rpcAddress, false).split(" ");
  expect(await commandHere(words)).toMatchObject({ code: 0 });
  expect(await client.services("api")).toHaveLength(1);
});
