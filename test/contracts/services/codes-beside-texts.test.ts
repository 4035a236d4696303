/** An agent sends a code beside each text. The text keeps the words by which 1.1.0 recognizes it. */

import { expect, onTestFinished, test, vi } from "vitest";
import { findPluginFaults } from "../../../src/agent/doctor/plugin-faults.ts";
import { readContainers } from "../../../src/agent/services/containers.ts";
import { findPluginConsumers } from "../../../src/agent/services/plugin-consumers.ts";
import { SerfError } from "../../../src/base/errors.ts";
import { DeploySteps } from "../../../src/cli/run/deploy-steps.ts";
import { codeOfReleasedConsumerProblem, pluginOfReleasedFault } from "../../../src/platform/released-texts.ts";
import { viewPools } from "../../../src/services/consumers/pool-view.ts";
import { decodeAnswer } from "../../../src/services/consumers/routes.ts";

function pluginsWith(view: object, call: () => unknown = () => undefined) {
  const plugins = [{ instance: "lb", consumer: "balancer", state: "running", problem: "", startedFor: [], ...view }];
  return {
    perform: async (action: string) => (action === "list" ? { plugins } : { result: { json: await call() } }),
  } as never;
}

const noSocket = { state: "blind", code: "no-socket", problem: "the plugin cannot use /run/a.sock", routes: [] };

test.each([
  ["dns", pluginsWith({ consumer: "dns" })],
  ["plugin-failed", pluginsWith({ state: "failed", problem: "out of memory" })],
  ["plugin-off", pluginsWith({}, () => Promise.reject(new SerfError("NOT_RUNNING", "the plugin is stopping")))],
  ["no-socket", pluginsWith({}, () => noSocket)],
  ["other", pluginsWith({}, () => Promise.reject(new Error("no answer")))],
])("a consumer's problem has the code %s, which its text also gives", async (code, plugins) => {
  const own = { self: { address: "127.0.0.1", port: 1 }, balancers: new Map() };
  const ask = await findPluginConsumers(plugins, own, { endpoints: [], services: [], draining: [] });
  const [consumer] = await ask!();
  expect([consumer.code, codeOfReleasedConsumerProblem(consumer.problem)]).toEqual([code, code]);
});

test.each([
  ["other", "other"],
  ["of-a-later-version", "other"],
  [undefined, "plugin-disabled"],
])("a consumer with the code %s counts as %s, although its text names a disabled plugin", (code, wanted) => {
  const readers = [{ name: "lb", state: "silent", code, problem: "the plugin is disabled", routes: [] }];
  const answer = decodeAnswer(Buffer.from(JSON.stringify({ isBehind: false, readers })));
  expect(viewPools([{ member: "a", ...answer }], []).unknown[0].code).toBe(wanted);
});

test("the fault of a plugin has its instance and state, which its text also gives", async () => {
  const [fault] = await findPluginFaults(pluginsWith({ state: "waiting", problem: "no socket" }), true, 0);
  const plugin = { instance: "lb", state: "waiting" };
  expect([fault.plugin, pluginOfReleasedFault(fault.detail)]).toEqual([plugin, plugin]);
});

test("an invalid URL label is found even after more problems than a message names", async () => {
  const problems = ["a", "b", "c", "bad; label"];
  const containers = [{ name: "shop-1", services: ["shop"], problems, url_problem: "bad; label" }];
  const plugins = pluginsWith({ plugin: "docker", from: "" }, () => containers);
  expect((await readContainers(plugins, "shop")).urlProblem).toBe("container shop-1: bad; label");
});

test.each([
  ["its flag", { result: "recovers", isRecovering: true }],
  ["the text of 1.1.0", { result: "HTTP 200, but no body, and has since passed 1 of 3 checks" }],
])("a deploy prints each new failure of a check, but no recovery that is known by %s", async (_, recovering) => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const failures = ["HTTP 200, but slow", "HTTP 200, but no body"].map((result) => ({ result, isRecovering: false }));
  const checks = [...failures, recovering, failures[1]];
  const steps = new DeploySteps(async () => checks.shift() as never, 0);
  steps.enter("web", "checking");
  const lines: string[] = [];
  steps.onChange = (line) => lines.push(line.split("left, ")[1]);
  await vi.advanceTimersByTimeAsync(30_000);
  steps.end();
  expect(lines).toEqual(failures.map(({ result }) => result));
});
