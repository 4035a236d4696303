/** Silent and restarting members, as the plugin `template` shows them in virtual time. */

import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createPluginBench } from "../runtime/bench.ts";
import { plugin } from "../template/index.ts";

type Answer = "accepted" | "refused" | "silent";

const up = { "svc.web": "80:up" };
const restarting = { ...up, "serf.restarting": "" };
const destination = join(tmpdir(), `serf-silent-${process.pid}`);
const names = ["a", "b", "c"];

/** Ports answer as `ports` says. By default, services accept, and the agents of others are silent. */
async function setUp(fileOptions = {}, status: "alive" | "failed" = "alive") {
  const ports: Record<string, Answer> = { "10.0.0.1:7946": "accepted" };
  const asked: string[] = [];
  const bench = createPluginBench(plugin, {
    fileOptions,
    members: names.map((name, index) => ({ name, address: `10.0.1.${index + 1}`, tags: up, status })),
    connect: (address, port) => {
      asked.push(`${address}:${port}`);
      return ports[`${address}:${port}`] ?? (port === 80 ? "accepted" : "silent");
    },
  });
  onTestFinished(() => bench.stop());
  await bench.start();
  const render = (list: string) => bench.call("render", { text: `{{#each ${list}}}{{name}}{{/each}}` });
  const pool = () => render('(where alive service="web")');
  const fail = (...failed: string[]) => {
    for (const name of failed) bench.setMember({ name, status: "failed" });
  };
  return { bench, ports, asked, render, pool, fail, first: await pool() };
}

test("members that fail one after another come back when they are the majority, and the pool has no gap", async () => {
  const { bench, asked, pool, fail, render } = await setUp();
  fail("a");
  expect([await pool(), asked]).toEqual(["bc", []]);
  fail("b");
  expect(await pool()).toContain("bc");
  await bench.advance(1_000);
  expect([await pool(), bench.status]).toEqual(["abc", "0 files, keeps 2 failed members whose service answers"]);
  expect(await render('(where (where members name="a,c") status="alive" service="web")')).toBe("ac");
  expect(await render("alive")).toBe("cself");
  bench.setMember({ name: "a", status: "alive" });
  await bench.advance(1_000);
  expect([await pool(), bench.status]).toEqual(["ac", "0 files"]);
});

test.each<[string, Record<string, Answer>, string]>([
  ["whose agent's port refuses go", { "10.0.1.1:7946": "refused" }, "bc"],
  [
    "stay if this machine's firewall rejects that port",
    { "10.0.1.1:7946": "refused", "10.0.0.1:7946": "refused" },
    "abc",
  ],
  ["whose service refuses go", { "10.0.1.1:80": "refused" }, "bc"],
  ["whose service is silent go", { "10.0.1.1:80": "silent" }, "bc"],
])("failed members %s", async (_, answers, expected) => {
  const { bench, ports, pool, fail } = await setUp();
  Object.assign(ports, answers);
  fail("c", "b", "a");
  await bench.settle();
  expect(await pool()).toBe(expected);
});

test("a kept member survives one missed test, and is given up after ten minutes of silence", async () => {
  const { bench, ports, pool, fail } = await setUp();
  fail(...names);
  await bench.settle();
  ports["10.0.1.1:80"] = "silent";
  await bench.advance(3_000);
  expect(await pool()).toBe("abc");
  await bench.advance(3_000);
  expect(await pool()).toBe("bc");
  await bench.advance(600_000);
  ports["10.0.1.1:80"] = "accepted";
  await bench.advance(10_000);
  expect(await pool()).toBe("bc");
});

test("a kept member goes when its agent's port begins to refuse", async () => {
  const { bench, ports, pool, fail } = await setUp();
  fail(...names);
  await bench.advance(10_000);
  ports["10.0.1.1:7946"] = "refused";
  await bench.advance(3_000);
  expect(await pool()).toBe("bc");
});

test("members that had left or failed their check are not kept", async () => {
  const { bench, pool, fail } = await setUp();
  bench.setMember({ name: "a", status: "left" });
  bench.setMember({ name: "b", tags: { "svc.web": "80:down" } });
  fail("b", "c");
  await bench.settle();
  expect(await pool()).toBe("c");
});

test("a plugin that starts after the failures has the members in its first file, unless the option is off", async () => {
  expect((await setUp({}, "failed")).first).toBe("abc");
  const { first, asked } = await setUp({ keep_silent: false }, "failed");
  expect([first, asked]).toEqual(["", []]);
});

test("a plugin starts after three seconds, however many failed members wait for their test", async () => {
  const bench = createPluginBench(plugin, {
    fileOptions: { templates: [{ text: '{{#each (where alive service="web")}}{{name}}{{/each}}', destination }] },
    members: names.map((name) => ({ name, tags: up, status: "failed" })),
    connect: () => new Promise(() => {}) as never,
  });
  onTestFinished(() => bench.stop().then(() => rm(destination, { force: true })));
  let hasStarted = false;
  void bench.start().then(() => (hasStarted = true));
  await expect.poll(() => bench.advance(1_000).then(() => hasStarted), { timeout: 20_000 }).toBe(true);
});

test("a member whose agent restarts stays until the first result of its check", async () => {
  const { bench, pool, fail, render } = await setUp();
  bench.setMember({ name: "a", tags: restarting });
  fail("a");
  expect([await pool(), await render("alive")]).toEqual(["abc", "abcself"]);
  bench.setMember({ name: "a", status: "alive", tags: { "svc.web": "80:starting" } });
  expect(await pool()).toBe("abc");
  bench.setMember({ name: "a", tags: { "svc.web": "80:down" } });
  expect(await pool()).toBe("bc");
  bench.setMember({ name: "a", tags: { "svc.web": "80:starting" } });
  expect(await pool()).toBe("bc");
});

test("a member that is not back a minute after it announced a restart goes", async () => {
  const { bench, pool, fail } = await setUp();
  bench.setMember({ name: "a", tags: restarting });
  fail("a");
  await bench.advance(59_000);
  expect(await pool()).toBe("abc");
  await bench.advance(1_000);
  expect(await pool()).toBe("bc");
});
