/** A Compose project on the fake engine, and the parts of its Compose file that tests share. */

import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll } from "vitest";
import { deployProject } from "../../../src/compose/deploy-project.ts";
import type { DeployScript } from "../../../src/compose/deploy-script.ts";
import { readProject } from "../../../src/compose/project.ts";
import { FakeEngine } from "./compose-engine.ts";

export const versioned = { image: "example/shop:VERSION" };
export const shop = { ...versioned, labels: { "serf.service": "shop:8000/health" } };
export const needs = (part: string, condition = "service_started") => ({
  depends_on: { [part]: { condition, required: true } },
});
export const migrated = { ...shop, ...needs("migrate", "service_completed_successfully") };
export const unnamedVolume = { volumes: [{ type: "volume", target: "/data" }] };
export const ended = (ExitCode: number) => ({ Status: "exited", ExitCode });
export const crashing = { Status: "restarting", ExitCode: 1 };
export const healthy = { Health: { Status: "healthy" } };

/** Fake projects for the tests of one file. Their folder `root` is removed after the file's last test. */
export function useProjects() {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "compose-")));
  afterAll(() => rmSync(root, { recursive: true }));
  return { root, startProject: startProject.bind(undefined, root) };
}

/** Starts a fake project in version 1. `fates` maps "PART VERSION" to the state of such a container after its start. */
function startProject(root: string, parts: object, fates: Record<string, object> = {}) {
  const engine = new FakeEngine();
  const folder = mkdtempSync(join(root, "shop-"));
  const dataDir = mkdtempSync(join(root, "data-"));
  const said: string[] = [];
  /** As the agent knows it: the version of the last deploy that has succeeded. */
  let formerVersion = "1";
  engine.parts = parts;
  for (const [key, state] of Object.entries(fates)) engine.fates.set(key.replace(" ", " example/shop:"), state);
  engine.start("1", folder);
  writeFileSync(join(folder, ".env"), "VERSION=1\n");
  const saved = () => readFileSync(join(folder, ".env"), "utf8").trim();

  /** Resolves to "ok", or to the error. */
  async function deploy(
    version: string,
    { cutover = "done", hasTimedOut = false, inPlace = false, status = {}, variables = {} } = {},
  ) {
    const readStatus = async () => ({
      node: "web-1",
      old: [],
      fresh: [],
      healthMs: 3_000,
      down: [],
      dataDir,
      formerVersion,
      ...(!inPlace && { plan: {} }),
      ...status,
    });
    const perform = async () => {
      engine.steps.push(`cutover with ${saved()}`);
      return { kind: cutover, reason: `the cutover is ${cutover}`, hasTimedOut };
    };
    const { signal } = new AbortController();
    const script = {
      service: "shop",
      signal,
      say: (line: string) => said.push(line),
      cutover: () => ({ readStatus, perform }),
    };
    return readProject(folder, version, script as unknown as DeployScript, { engine: engine.run, variables })
      .then(deployProject)
      .then(
        () => {
          formerVersion = version;
          return "ok";
        },
        (error) => error.message,
      );
  }
  return { dataDir, deploy, engine, folder, said, saved };
}
