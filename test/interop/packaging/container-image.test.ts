/** The image of the Dockerfile, in real containers of the engine in examples/shared/containers.ts. */

import { writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { openEngine } from "../../../examples/shared/containers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const image = "serf-ts:test";
const engine = await openEngine();
if (engine === undefined) process.stderr.write("SKIPPED: no container engine; the image is not tested\n");

describe.skipIf(engine === undefined)("the container image", { timeout: 300_000 }, () => {
  const docker = (...words: string[]) => engine!.docker(...words);
  const sandbox = useSandbox();
  const started = new Set<string>();
  const volumeOf = (name: string) => `serf-test-${name}`;

  beforeAll(async () => {
    await engine!.build(image, root);
    await docker("network", "create", "serf-test");
  }, 600_000);

  afterAll(async () => {
    await docker("network", "rm", "serf-test");
    await engine!.close();
  });

  /** Starts an agent that joins `first`, with a volume of its own for its state. */
  async function start(name: string, first: string, options: readonly string[] = []): Promise<void> {
    const host = [
      "--name",
      name,
      "--hostname",
      name,
      "--network",
      "serf-test",
      "--volume",
      `${volumeOf(name)}:/var/lib/serf`,
    ];
    await docker("run", "--detach", ...host, "--env", `SERF_RETRY_JOIN=${first}`, ...options, image);
    // Not before: the name may belong to another container of this machine.
    started.add(name);
  }

  afterEach(async () => {
    await docker("rm", "--force", ...started);
    await docker("volume", "rm", "--force", ...[...started].map(volumeOf));
    started.clear();
  });

  async function members(name: string): Promise<{ name: string; addr: string; status: string; tags: object }[]> {
    return JSON.parse(await docker("exec", name, "serf", "members", "-format=json")).members;
  }

  async function sees(name: string, statuses: Record<string, string>): Promise<void> {
    const condition = async () =>
      expect(Object.fromEntries((await members(name)).map((member) => [member.name, member.status]))).toEqual(statuses);
    await waitFor(condition, {
      what: `${name} to see ${JSON.stringify(statuses)}`,
      deadlineMs: 60_000,
      intervalMs: 500,
    });
  }

  const addressOf = async (seenBy: string, name: string) =>
    (await members(seenBy)).find((member) => member.name === name)?.addr;

  test("a container joins by host name, runs handlers as non-root, reaps orphans, and leaves on stop", async () => {
    // The first sleep outlives its shell.
    const handler = "user:deploy=(sleep 1 &) ; (cat; id -u) >/var/lib/serf/deployed";
    await start("a1", "a1", ["--env", `SERF_EVENT_HANDLERS=${handler}`]);
    await start("a2", "a1");
    await sees("a1", { a1: "alive", a2: "alive" });

    await docker("exec", "a2", "serf", "event", "deploy", "v2");
    const deployed = () => docker("exec", "a1", "cat", "/var/lib/serf/deployed");
    await waitFor(async () => expect(await deployed()).toBe("v2\n10001"), { what: "the handler" });
    const processes = () => docker("exec", "a1", "sh", "-c", "cat /proc/[0-9]*/stat");
    await waitFor(async () => !/\(sleep\)/.test(await processes()), { what: "the orphan to end and be reaped" });

    const oldAddress = await addressOf("a1", "a2");
    await docker("stop", "a2");
    expect(await docker("inspect", "--format", "{{.State.ExitCode}}", "a2")).toBe("0");
    expect(await docker("logs", "a2")).toContain("agent: requesting graceful leave from Serf");
    await sees("a1", { a1: "alive", a2: "left" });

    // Another container takes the address.
    await start("a3", "a1");
    await docker("start", "a2");
    await sees("a1", { a1: "alive", a2: "alive", a3: "alive" });
    expect(await addressOf("a1", "a2")).not.toBe(oldAddress);
  });

  test("containers that are replaced one by one keep their rotated keys and installed plugins", async () => {
    const names = ["b1", "b2", "b3"];
    const [oldKey, newKey] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString("base64"));
    const options = ["--read-only", "--env", `SERF_ENCRYPT_KEY=${oldKey}`];
    for (const name of names) await start(name, "b1", options);
    const all = { b1: "alive", b2: "alive", b3: "alive" };
    await sees("b3", all);
    for (const step of [`-install=${newKey}`, `-use=${newKey}`, `-remove=${oldKey}`])
      await docker("exec", "b3", "serf", "keys", step);
    await docker("exec", "b1", "serf", "plugin", "install", "hosts", "file=/var/lib/serf/hosts");
    for (const name of names) {
      await docker("stop", name);
      await docker("rm", name);
      await start(name, name === "b1" ? "b2" : "b1", [...options, "--env", "SERF_TAGS=version=2"]);
      await sees(name, all);
    }
    await sees("b1", all);
    expect((await members("b1")).map(({ tags }) => tags)).toEqual(names.map(() => ({ version: "2" })));
    expect(await docker("exec", "b1", "serf", "plugin", "list")).toMatch(/^hosts /m);
  });

  test("a container loads plugins from /etc/serf, and its health check reads the RPC settings from a file", async () => {
    const folder = await sandbox.folder();
    const mount = async (path: string, content: object) => {
      const source = join(folder, basename(path));
      await writeFile(source, JSON.stringify(content), { mode: 0o644 });
      return `--volume=${source}:/etc/serf/${path}:ro`;
    };
    await start("e1", "e1", [
      await mount("rpc.json", { rpc_auth: "secret", rpc_addr: "unix:///var/lib/serf/rpc" }),
      await mount("plugins/hosts.json", { plugin: "hosts", options: { file: "/var/lib/serf/hosts" } }),
    ]);
    const [, ...check] = JSON.parse(await docker("inspect", "--format", "{{json .Config.Healthcheck.Test}}", "e1"));
    await waitFor(() => docker("exec", "e1", ...check), { what: "the health check to pass", intervalMs: 500 });
    await waitFor(() => docker("exec", "e1", "grep", "e1", "/var/lib/serf/hosts"), { what: "the plugin's file" });
    await docker("exec", "e1", "rm", "/var/lib/serf/rpc");
    await expect(docker("exec", "e1", ...check)).rejects.toMatchObject({ code: 1 });
  });

  test("a container reads a mounted configuration file with --init and a read-only root file system", async () => {
    const folder = await sandbox.folder();
    await writeFile(join(folder, "site.json"), '{"tags": {"site": "north"}}', { mode: 0o644 });
    const file = ["--volume", `${join(folder, "site.json")}:/etc/serf/site.json:ro`];
    await start("c1", "c1", [...file, "--read-only", "--init"]);
    await sees("c1", { c1: "alive" });
    expect(await members("c1")).toMatchObject([{ tags: { site: "north" } }]);
    const write = docker("exec", "c1", "touch", "/etc/serf/x");
    await expect(write).rejects.toThrow("Read-only file system");
    await docker("stop", "c1");
    expect(await docker("inspect", "--format", "{{.State.ExitCode}}", "c1")).toBe("0");
  });

  test("examples on the host's container engine remove their own containers, and no others", async () => {
    await start("d1", "d1");
    // In the shell of this engine, it is the machine's own.
    const example = `
      import { openEngine } from ${JSON.stringify(join(root, "examples/shared/containers.ts"))};
      const engine = await openEngine();
      await engine.shell("docker run --detach --name d2 ${image}");
      console.log(await engine.docker("ps", "--format", "{{.Names}}"));
      await engine.close();`;
    const node = ["node", "--import", "tsx", "--input-type=module"];
    const output = await engine!.run("env", "SERF_TS_USE_DOCKER=1", ...node, "--eval", example);
    expect(output.split("\n")).toEqual(expect.arrayContaining(["d1", "d2"]));
    expect(await docker("ps", "--all", "--format", "{{.Names}}")).toBe("d1");
  });
});
