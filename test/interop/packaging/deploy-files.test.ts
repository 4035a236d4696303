/**
 * Checks the files of deploy/ without a cluster: the units with systemd, the manifests with the schemas and types of
 * Kubernetes, the job with HashiCorp's parser, the alert rules and the dashboard with promtool. container-image.test.ts runs the image.
 */

import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { validate } from "dockerfile-utils";
import { StatefulSet } from "kubernetes-models/apps/v1";
import { PodDisruptionBudget } from "kubernetes-models/policy/v1";
import { Service } from "kubernetes-models/v1";
import { describe, expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { agentOptions } from "../../../src/agent/options/agent-options.ts";
import { type Option, variableOf } from "../../../src/base/options/options.ts";
import { commandLoaders } from "../../../src/cli/commands/index.ts";
import { telemetryFamily } from "../../../src/dashboard/metrics/agent-telemetry.ts";
import { parseJoinAddress } from "../../../src/memberlist/sync/join-address.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const require = createRequire(import.meta.url);
const read = (path: string) => readFileSync(join(root, path), "utf8");
const variables = Object.values(agentOptions as Record<string, Option<unknown>>).map((option) => variableOf(option));

describe("systemd units", () => {
  const sandbox = useSandbox();
  const analyze = requirePeer("systemd-analyze");

  test.skipIf(analyze === undefined)(
    "the systemd unit with its hardening drop-in passes systemd-analyze verify",
    async () => {
      const folder = await sandbox.folder();
      cpSync(join(root, "deploy/systemd/serf-ts.service"), join(folder, "serf-ts.service"));
      cpSync(join(root, "deploy/systemd/hardened.conf"), join(folder, "serf-ts.service.d/hardened.conf"));
      const verify = ["verify", "--man=no", join(folder, "serf-ts.service")];
      const { status, stdout, stderr } = spawnSync(analyze!, verify, { encoding: "utf8" });
      // That there is no /usr/bin/serf is for the package to change.
      const complaints = `${stdout}${stderr}`
        .split("\n")
        .filter((line) => /serf-ts/.test(line) && !/usr.bin.serf/.test(line));
      expect(complaints).toEqual([]);
      if (spawnSync("test", ["-x", "/usr/bin/serf"]).status === 0) expect(status).toBe(0);
    },
  );
});

describe("cloud-init user data", () => {
  const sandbox = useSandbox();
  const analyze = requirePeer("systemd-analyze");
  const roles = ["master", "build", "store", "serve"];
  /** None of these characters may end a string or mean something to the shell. */
  const hostile = "a\"b\\c$HOME`id`'d";

  const booted: Record<string, Promise<string>> = {};
  const folderOf = (role: string): Promise<string> => (booted[role] ??= boot(role));

  /** Boots such a machine as far as its files: below a folder, with commands that do nothing. */
  async function boot(role: string, nodeVersion?: string): Promise<string> {
    const folder = await sandbox.folder();
    for (const path of ["bin", "etc/systemd/system", "run/systemd/system"])
      mkdirSync(join(folder, path), { recursive: true });
    for (const command of ["serf", "git", "systemctl", "podman", "docker-registry"])
      writeFileSync(join(folder, "bin", command), "#!/bin/sh\n", { mode: 0o755 });
    if (nodeVersion) writeFileSync(join(folder, "bin/node"), `#!/bin/sh\necho ${nodeVersion}`, { mode: 0o755 });
    const script = read(`deploy/cloud-init/${role}`).replace(/(?<=[ >])\/(?=etc\/|run\/|var\/)/g, `${folder}/`);
    const secrets = { KEY: hostile, WEBHOOK_TOKEN: hostile, REGISTRY_TOKEN: hostile, CHAT_SECRET: hostile };
    const env = { PATH: `${folder}/bin:${process.env["PATH"]}`, CHAT_URL: "http://chat.example/", ...secrets };
    execFileSync("sh", ["-s"], { input: script, env, stdio: "pipe" });
    return folder;
  }

  test.each(roles)("the cloud-init script for %s writes secrets with special characters unchanged", async (role) => {
    const folder = await folderOf(role);
    const parse = (path: string) => JSON.parse(readFileSync(join(folder, "etc/serf", path), "utf8"));
    expect(parse("agent.json")).toMatchObject({ encrypt_key: hostile, leave_on_terminate: true, tags: { role } });
    if (role === "master")
      expect(parse("plugins/webhook.json").options).toMatchObject({ token: hostile, urls: [{ secret: hostile }] });
  });

  test.each(roles)("the cloud-init script for %s fails if Node.js is too old", async (role) => {
    for (const old of ["v20.19.2", "v24.9.0"]) await expect(boot(role, old)).rejects.toThrow(`or later, not ${old}`);
  });

  test("the cloud-init script binds the webhook to loopback if there is no certificate", async () => {
    const webhook = readFileSync(join(await folderOf("master"), "etc/serf/plugins/webhook.json"), "utf8");
    expect(JSON.parse(webhook).options.listen).toBe("127.0.0.1:7380");
  });

  test.skipIf(analyze === undefined).each(roles)(
    "the cloud-init script for %s writes a valid systemd unit with KillMode=mixed",
    async (role) => {
      const unit = join(await folderOf(role), "etc/systemd/system/serf.service");
      const { stdout, stderr } = spawnSync(analyze!, ["verify", "--man=no", unit], { encoding: "utf8" });
      expect(`${stdout}${stderr}`.split("\n").filter((line) => line.includes("serf.service"))).toEqual([]);
      // systemd.kill(5): only the agent gets the first signal, and the others what is left of the time.
      expect(readFileSync(unit, "utf8")).toMatch(/^KillMode=mixed$/m);
    },
  );

  test.each(roles)("the cloud-init script for %s installs the npm package that its PACKAGE variable names", (role) => {
    expect(read(`deploy/cloud-init/${role}`)).toContain('npm install --global "$PACKAGE"');
  });
});

const kinds = { PodDisruptionBudget, Service, StatefulSet };

interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  // biome-ignore lint/suspicious/noExplicitAny: YAML of many kinds, whose types a compiler checks below
  readonly [key: string]: any;
}

describe("Kubernetes manifests", () => {
  const sandbox = useSandbox();
  const manifests = parseAllDocuments(read("deploy/kubernetes/serf.yaml")).map((document) => {
    expect(document.errors).toEqual([]);
    return document.toJS() as Manifest;
  });
  const named = (kind: string) => manifests.find((manifest) => manifest.kind === kind)!;

  test("the Kubernetes manifests are valid against the Kubernetes schemas", () => {
    for (const manifest of manifests) {
      const Kind = kinds[manifest.kind as keyof typeof kinds];
      new Kind(manifest as never).validate();
    }
  });

  test("the Kubernetes manifests have no unknown fields", async () => {
    const folder = await sandbox.folder();
    symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
    const lines = manifests.map(
      (manifest, index) =>
        `import type { I${manifest.kind} } from "kubernetes-models/${manifest.apiVersion}";\n` +
        `export const manifest${index}: I${manifest.kind} = ${JSON.stringify(manifest, null, 2)};`,
    );
    writeFileSync(join(folder, "manifests.ts"), lines.join("\n"));
    const options = ["--noEmit", "--strict", "--skipLibCheck", "--module", "preserve"];
    const compile = [join(root, "node_modules/typescript/bin/tsc"), ...options, "manifests.ts"];
    const { status, stdout } = spawnSync(process.execPath, compile, { cwd: folder, encoding: "utf8" });
    expect(stdout).toBe("");
    expect(status).toBe(0);
  });

  test("a Kubernetes pod runs the image's command, but only with a key from its secret", async () => {
    const [{ command, env }] = named("StatefulSet")["spec"].template.spec.containers;
    const key = env.find(({ name }: { name: string }) => name === "SERF_ENCRYPT_KEY");
    expect(key.valueFrom.secretKeyRef).toEqual({ name: "serf", key: "encrypt-key" });
    const folder = await sandbox.folder();
    writeFileSync(join(folder, "tini"), '#!/bin/sh\necho tini "$@"', { mode: 0o755 });
    const startWith = (SERF_ENCRYPT_KEY: string) =>
      spawnSync(command[0], [...command.slice(1), "-tag=a=b"], {
        env: { PATH: `${folder}:/bin`, SERF_ENCRYPT_KEY },
        encoding: "utf8",
      });
    const entrypoint = JSON.parse(/^ENTRYPOINT (.*)/m.exec(read("Dockerfile"))![1]!);
    expect(startWith("key").stdout).toBe(`${entrypoint.join(" ")} -tag=a=b\n`);
    expect(startWith("")).toMatchObject({ stdout: "", stderr: expect.stringContaining("empty encrypt-key") });
  });

  test("the Kubernetes pods join by the headless service's SRV records, and set only known options", () => {
    const service = named("Service");
    const set = named("StatefulSet");
    const [container] = set["spec"].template.spec.containers;
    const environment: Record<string, string> = Object.fromEntries(
      container.env.map(({ name, value = "" }: { name: string; value?: string }) => [name, value]),
    );
    expect(Object.keys(environment).filter((name) => name.startsWith("SERF_") && !variables.includes(name))).toEqual(
      [],
    );
    const port = service["spec"].ports.find(({ protocol }: { protocol: string }) => protocol === "TCP");
    const address = environment["SERF_RETRY_JOIN"]!.replace("$(NAMESPACE)", "default");
    expect(parseJoinAddress(address, 7946)).toEqual({
      service: `_${port.name}._tcp.${service["metadata"].name}.default.svc.cluster.local`,
    });
    expect(set["spec"].serviceName).toBe(service["metadata"].name);
    expect(service["spec"]).toMatchObject({ clusterIP: "None", publishNotReadyAddresses: true });
    for (const probe of [container.readinessProbe, container.livenessProbe]) {
      expect(Object.keys(commandLoaders)).toContain(probe.exec.command[1]);
    }
  });
});

test("the Nomad job parses as HCL, and sets only options that the agent knows", () => {
  const [parsed, problem] = require("hcl2-parser").parseToObject(read("deploy/nomad/serf.nomad.hcl"));
  expect(problem).toBeFalsy();
  const [task] = parsed.job.serf[0].group.agent[0].task.agent;
  expect(Object.keys(task.env[0]).filter((name) => !variables.includes(name))).toEqual([]);
});

test("the Dockerfile passes the linter", () => {
  expect(validate(read("Dockerfile"))).toEqual([]);
});

describe("alert rules and the Grafana dashboard", () => {
  const sandbox = useSandbox();
  const promtool = requirePeer("promtool");

  test.skipIf(promtool === undefined)("the Prometheus alert rules pass their promtool tests", () => {
    const { status, stdout, stderr } = spawnSync(promtool!, ["test", "rules", "serf.rules.test.yml"], {
      cwd: `${root}/deploy/prometheus`,
      encoding: "utf8",
    });
    expect([status, `${stdout}${stderr}`]).toEqual([0, expect.stringContaining("SUCCESS")]);
  });

  test.each(["deploy/prometheus/serf.rules.yml", "deploy/grafana/serf.json"])("%s uses metrics that exist", (path) => {
    const server = readFileSync(`${root}/src/dashboard/metrics/metrics.ts`, "utf8");
    const names = new Set(readFileSync(`${root}/${path}`, "utf8").match(/\bserf_[a-z_]+/g));
    expect(names.size).toBeGreaterThan(2);
    const gauges = readFileSync(`${root}/docs/reference/TELEMETRY.md`, "utf8").matchAll(/^\| `(\S+)` \| g \|/gm);
    for (const [, name = ""] of gauges) names.delete(telemetryFamily({ kind: "gauge", name, value: 0, count: 0 }).name);
    for (const name of names) expect(server).toContain(`"${name.replace(/_bucket$/, "")}"`);
  });

  test.skipIf(promtool === undefined)("the queries of the Grafana dashboard are valid PromQL", async () => {
    const { panels } = JSON.parse(readFileSync(`${root}/deploy/grafana/serf.json`, "utf8"));
    const queries: string[] = panels.flatMap(
      ({ targets }: { readonly targets: readonly { readonly expr: string }[] }) =>
        targets.map(({ expr }) => expr.replaceAll("$instance", "a")),
    );
    const rules = queries.map((expr, index) => ({ record: `query:${index}`, expr }));
    const path = join(await sandbox.folder(), "rules.json");
    writeFileSync(path, JSON.stringify({ groups: [{ name: "dashboard", rules }] }));
    const { status, stderr } = spawnSync(promtool!, ["check", "rules", path], { encoding: "utf8" });
    expect([status, stderr]).toEqual([0, ""]);
  });
});
