import { expect, test } from "vitest";
import type { SerfNode } from "../index.ts";
import { createFakeNode } from "./index.ts";

/** An example of users' code that takes a node. */
const namesOf = (node: SerfNode, role: string) =>
  node
    .members()
    .filter(({ status, tags }) => status === "alive" && tags["role"] === role)
    .map(({ name }) => name);

test("a fake node lists the members that the test sets, and emits events when they change", async () => {
  const node = createFakeNode({
    tags: { role: "db" },
    members: [{ name: "db-1", tags: { role: "db" } }, { name: "web-1" }],
  });
  const kinds: string[] = [];
  for (const kind of ["member-join", "member-failed", "member-update", "member-leave", "member-reap"] as const)
    node.on(kind, ({ members }) => kinds.push(`${kind} ${members.map(({ name }) => name)}`));
  expect(namesOf(node, "db")).toEqual(["self", "db-1"]);

  node.setMember({ name: "db-1", status: "failed" });
  expect(namesOf(node, "db")).toEqual(["self"]);
  node.setMember({ name: "db-1", status: "alive" });
  node.setMember({ name: "web-1", tags: { role: "db" } });
  expect(namesOf(node, "db")).toEqual(["self", "db-1", "web-1"]);
  node.setMember({ name: "web-1", status: "leaving" });
  node.setMember({ name: "web-1", status: "left" });
  node.reapMember("web-1");
  expect(node.member("web-1")).toBeUndefined();
  await Promise.resolve();
  expect(kinds).toEqual([
    "member-failed db-1",
    "member-join db-1",
    "member-update web-1",
    "member-leave web-1",
    "member-reap web-1",
  ]);
});

test("a fake node receives user events and answers queries", async () => {
  const node = createFakeNode();
  const heard = node.once("user");
  node.receiveUserEvent("deploy", "v1");
  expect(Buffer.from((await heard).payload).toString()).toBe("v1");

  expect(await node.receiveQuery("double", "a")).toBeUndefined();
  node.on("query", ({ payload, respond }) => void respond(`${Buffer.from(payload)}${Buffer.from(payload)}`));
  expect(await node.receiveQuery("double", "ab")).toBe("abab");
});

test("a fake node's query returns the responses that the test provides", async () => {
  const node = createFakeNode({ answer: (name, payload) => ({ "db-1": `${name} ${payload}` }) });
  const answers: string[] = [];
  for await (const answer of node.ask("count", "users"))
    if (answer.kind === "response") answers.push(`${answer.from}: ${Buffer.from(answer.payload)}`);
  expect(answers).toEqual(["db-1: count users"]);
});

test("a fake node joins, sets tags, sends user events and leaves like a real node", async () => {
  const node = createFakeNode();
  expect((await node.join(["10.0.0.9"])).joined).toBe(1);
  await node.setTags({ role: "web" });
  expect(namesOf(node, "web")).toEqual(["self"]);
  const heard = node.once("user");
  await node.userEvent("hello");
  expect((await heard).name).toBe("hello");
  await node.leave();
  expect(node.state).toBe("shutdown");
});
