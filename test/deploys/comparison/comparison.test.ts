/**
 * Compose as the reference. Each case starts three copies of a project. Compose updates one, and deploys update the
 * others, start-first and in place. All must then have the same facts, and again after a further `docker compose up`.
 */

import { tmpdir } from "node:os";
import { beforeAll, expect, test } from "vitest";
import { sh } from "../../engines/programs.ts";
import { build, image, projects, startAgent, startEngine } from "../machine.ts";
import { type Case, type Mode, modes } from "./case.ts";
import { type CaseName, cases } from "./cases/index.ts";
import { Copy } from "./copy.ts";
import { differences, refusals } from "./differences.ts";
import type { Facts } from "./facts.ts";

const all = Object.entries(cases) as [CaseName, Case][];
/** Without the variable, Compose is the newest. */
const isComposeBefore = (version: string) =>
  (process.env["SERF_TS_COMPOSE"] || version).localeCompare(version, "en", { numeric: true }) < 0;
/** No name contains another one. */
const nameOf = (name: CaseName, mode: Mode | "reference") => `the-${name}-${mode}`;
const versionsOf = ({ versions = ["2"] }: Case) => versions;
const appliesTo = (name: CaseName, mode: Mode) => (entry: (typeof differences | typeof refusals)[number]) =>
  entry.cases.includes(name) && (entry.mode ?? mode) === mode;

beforeAll(async () => {
  // Rules of the firewall cost much time, and Docker's proxy serves the ports without them.
  await startEngine("--iptables=false");
  await sh(`ln -s busybox ${tmpdir()}/image/bin/wget`);
  await build("steady");
  for (const tag of ["1", "2", "3"]) await Promise.all([build(tag), build(`volume-${tag}`, tag, "VOLUME /uploads")]);
  await sh(`docker push --all-tags ${image}`);
  // A handler runs one script at a time, so each copy has its own.
  const handlers = all.flatMap(([name]) =>
    modes.map((mode) => ({
      events: `run:${nameOf(name, mode)}`,
      script: `serf compose-deploy ${projects}`,
      start_first: [nameOf(name, "first")],
    })),
  );
  await startAgent({ event_handlers: handlers });
});

for (const [name, one] of all) {
  test
    .skipIf(one.since && isComposeBefore(one.since))
    .concurrent(`${name}: ${one.title}`, { timeout: 600_000 }, async () => {
      const expected = withCopy(name, "reference", (copy) => observeReference(copy, name));
      const compared = modes.map((mode) => withCopy(name, mode, (copy) => compare(copy, name, mode, expected)));
      await Promise.allSettled([expected, ...compared]);
      await expected;
      const report = (await Promise.all(compared)).flat();
      if (report.length > 0) expect.fail(report.join("\n"));
    });
}

async function withCopy<T>(name: CaseName, mode: Mode | "reference", use: (copy: Copy) => Promise<T>): Promise<T> {
  const copy = new Copy(nameOf(name, mode), cases[name]);
  try {
    await copy.start();
    return await use(copy);
  } finally {
    await copy.remove();
  }
}

/** Resolves to the facts after each update, and after a further `up`. */
async function observeReference(copy: Copy, name: CaseName): Promise<Facts[]> {
  const one: Case = cases[name];
  const remedy = refusals.find((refusal) => refusal.cases.includes(name) && !refusal.mode)?.remedy;
  // The files must stay the same in all copies.
  if (remedy) await copy.run(remedy);
  const steps: Facts[] = [];
  for (const version of versionsOf(one)) {
    await copy.updateByCompose(version);
    steps.push(await copy.observe());
  }
  for (const [fact, value] of Object.entries(one.shows))
    expect(steps.at(-1)![fact], `${fact} with Compose`).toEqual(
      typeof value === "string" ? value : expect.stringMatching(value),
    );
  await copy.up();
  return [...steps, await copy.observe()];
}

/** Resolves to the lines of a report, which is empty if the deploys have done right. */
async function compare(copy: Copy, name: CaseName, mode: Mode, expected: Promise<Facts[]>): Promise<string[]> {
  const versions = versionsOf(cases[name]);
  const refusal = refusals.find(appliesTo(name, mode));
  if (refusal) {
    const before = await copy.observe();
    const output = await copy.deploy(versions[0]!);
    const changes = listDifferences(await copy.observe(), before);
    if (changes.length > 0 || !refusal.message.test(output) || !output.endsWith("exit 1"))
      return [`${mode}: expected the refusal ${refusal.message}, and no change`, ...changes, output];
    if (refusal.remedy === undefined) return [];
    await copy.run(refusal.remedy);
    await copy.observe();
  }
  const [lines, outputs]: [string[], string[]] = [[], []];
  for (const [step, version] of versions.entries()) {
    const output = await copy.deploy(version);
    if (!output.endsWith("1 ok: web-1\nexit 0")) return [`${mode}: the deploy of ${version} has failed`, output];
    outputs.push(output);
    lines.push(...listDifferences(await copy.observe(), (await expected)[step]!).map((line) => `deploy: ${line}`));
  }
  await copy.up();
  lines.push(...listDifferences(await copy.observe(), (await expected).at(-1)!).map((line) => `up: ${line}`));
  const listed = differences.filter(appliesTo(name, mode)).filter(({ before }) => !before || isComposeBefore(before));
  const unlisted = lines.filter((line) => !listed.some((one) => one.lines.test(line)));
  return unlisted.length > 0 ? [...unlisted.map((line) => `${mode}: ${line}`), ...outputs] : [];
}

/** If only one side has a service, its fate is the one difference. */
function listDifferences(actual: Facts, wanted: Facts): string[] {
  const show = (value: string | undefined) => JSON.stringify(value) ?? "missing";
  return Object.keys({ ...actual, ...wanted }).flatMap((key) => {
    const fate = `${key.split(" ")[0]} fate`;
    const isImplied = key !== fate && fate in actual !== fate in wanted;
    return isImplied || actual[key] === wanted[key] ? [] : `${key} is ${show(actual[key])}, not ${show(wanted[key])}`;
  });
}
