/** Options that a command refuses, and that a saved file may still have. */

import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();
let agent: Agent;
let folder: string;

const plugin = async (...words: string[]) => {
  const { code, stdout, stderr } = await askAgent(agent, "plugin", ...words);
  return `${code} ${stdout}${stderr}`;
};
const template = (name: string, more = {}) => ({ text: "{{env.PATH}}", destination: `${folder}/${name}`, ...more });
const program = (name: string, more = {}) => ({ name, command: ["sleep", "600"], ...more });

beforeAll(async () => {
  folder = await sandbox.folder();
  const saved = {
    monitoring: { prometheus_file: `${folder}/targets.json`, nagios_use: "a", nagios_group_prefix: "b" },
    process: { programs: [program("first"), program("second", { check_failures: 9 })] },
    template: { env: ["PATH"], templates: [template("saved")] },
  };
  mkdirSync(`${folder}/plugins`);
  for (const [name, options] of Object.entries(saved))
    writeFileSync(`${folder}/plugins/${name}.json`, JSON.stringify({ plugin: name, options }));
  agent = await sandbox.startAgent({ kind: "ours", name: "a", args: [`-plugin-dir=${folder}/plugins`] });
  await waitFor(() => existsSync(`${folder}/targets.json`) && existsSync(`${folder}/saved`), {
    what: "the files of the saved plugins",
    witnesses: [agent],
  });
});

test("install refuses an option that has no effect", async () => {
  const options = [`prometheus_file=${folder}/other.json`, "nagios_use=a"];
  expect(await plugin("install", "-as=other", "monitoring", ...options)).toMatch(/^1 .*nagios_use has no effect/s);
  expect(await plugin("list")).not.toContain("other");
});

test("a saved option without an effect is logged, and lets other options change", async () => {
  const remark = "nagios_use, nagios_group_prefix have no effect without nagios_file";
  expect(await plugin("logs", "monitoring")).toMatch(new RegExp(`WARN.*${remark}`));
  expect(await plugin("configure", "monitoring", "port=81")).toMatch(new RegExp(`^0 .*Note: ${remark}`, "s"));
});

test("configure refuses to give such an option another value, or to take the effect from an option", async () => {
  const before = readFileSync(`${folder}/plugins/monitoring.json`, "utf8");
  expect(await plugin("configure", "monitoring", "nagios_use=c")).toMatch(/^1 .*no effect/s);
  expect(await plugin("configure", "monitoring", "service=shop")).toMatch(/^1 .*port has no effect with service/s);
  expect(readFileSync(`${folder}/plugins/monitoring.json`, "utf8")).toBe(before);
});

test("saved options without an effect can be removed one by one", async () => {
  expect(await plugin("configure", "monitoring", "nagios_use=")).toMatch(/^0 .*Note: nagios_group_prefix has/s);
  expect(await plugin("configure", "monitoring", "nagios_group_prefix=")).toMatch(/^0 (?!.*Note)/s);
});

test("in a list, a saved flaw belongs to its entry, even if that entry moves", async () => {
  const configure = (change: string) => plugin("configure", "process", change);
  expect(await configure('programs.first={"check_failures": 9}')).toMatch(/^1 .*entry 1: check_failures/s);
  expect(await configure("programs.first=")).toMatch(/^0 .*Note: programs, entry 1: check_failures/s);
  expect(await configure('programs.second={"check_failures": null}')).toMatch(/^0 (?!.*Note)/s);
});

test("a template with env needs a mode, unless it was saved without one", async () => {
  const templates = (...more: object[]) => `templates=${JSON.stringify([template("saved"), ...more])}`;
  const refusal = /^1 .*needs a mode/s;
  expect(await plugin("install", "-as=other", "template", "env=PATH", templates())).toMatch(refusal);
  expect(await plugin("configure", "template", "env=PATH", "env=HOME")).toMatch(refusal);
  expect(await plugin("configure", "template", templates(template("new")))).toMatch(refusal);
  expect(existsSync(`${folder}/new`)).toBe(false);
  expect(await plugin("configure", "template", templates(template("new", { mode: "0640" })))).toMatch(/^0 /);
  expect(statSync(`${folder}/new`).mode & 0o777).toBe(0o640);
});
