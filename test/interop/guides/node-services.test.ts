/**
 * The programs of docs/guides/NODE-SERVICES.md, from the packed package, behind HAProxy and under load. For the long
 * form, run `npm run build && REPLACEMENTS=200 npx vitest run node-services`.
 */

import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { connectSerf } from "../../../src/client/index.ts";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const replacements = Number(process.env["REPLACEMENTS"] ?? 5);
const root = join(import.meta.dirname, "../../..");
const page = readFileSync(join(root, "docs/guides/NODE-SERVICES.md"), "utf8");
const programs = [...page.matchAll(/`(\w+)\.mjs`:\n\n```js\n(.*?)^```/gms)].map(([, name = "", code = ""]) => ({
  name,
  code,
}));
const sandbox = useSandbox();
const run = promisify(execFile);

test("each service of the tutorial has at most ten lines of serf-ts", () => {
  expect(programs.map(({ name }) => name)).toEqual(["users", "shop"]);
  for (const { code } of programs)
    expect(code.match(/^.*(serf|SEED|\b(node|users|shop)\.).*$/gim)!.length).toBeLessThanOrEqual(10);
});

test.skipIf(requirePeer("haproxy") === undefined)(
  `the services of the tutorial survive ${replacements} replacements without a failed request`,
  { timeout: 240_000 + replacements * 60_000 },
  async () => {
    const { port, start } = await setUp(await install());
    const first = await Promise.all(programs.map(({ name }) => start(name)));
    const loads = [startLoad(port, "/hello/42", "Hello, Ada\n", 20), startLoad(port, "/report", "1 user\n", 200)];
    const stopped: RunningProcess[] = [];
    let left = replacements;
    const replaceInTurn = async (name: string, old: RunningProcess): Promise<void> => {
      if (left-- <= 0) return;
      const next = await start(name);
      old.signal("SIGTERM");
      stopped.push(old);
      await waitFor(() => old.exit !== undefined, { what: `${name} to end`, deadlineMs: 60_000, witnesses: [old] });
      return replaceInTurn(name, next);
    };
    await Promise.all(programs.map(({ name }, index) => replaceInTurn(name, first[index]!)));
    const results = await Promise.all(loads.map((stop) => stop()));
    console.log(`${stopped.length} replacements:`, results);
    expect(
      results.flatMap(({ failures }) => failures),
      stopped.map(({ output }) => output).join(""),
    ).toEqual([]);
    expect(stopped.map(({ exit }) => exit)).toEqual(Array(replacements).fill(0));
  },
);

/** Returns a project with the programs and the packed package. */
async function install(): Promise<string> {
  const folder = await sandbox.folder();
  const installed = join(folder, "node_modules/serf-ts");
  mkdirSync(installed, { recursive: true });
  const pack = [
    "pack",
    "--json",
    "--ignore-scripts",
    "--offline",
    "--no-update-notifier",
    `--cache=${folder}/cache`,
    `--pack-destination=${folder}`,
  ];
  const [{ filename }] = JSON.parse((await run("npm", pack, { cwd: root })).stdout);
  await run("tar", ["-xf", join(folder, filename), "--strip-components=1", "-C", installed]);
  const require = createRequire(import.meta.url);
  for (const source of [require.resolve("fastify"), require.resolve("express")].map(dirname))
    symlinkSync(source, join(installed, "..", basename(source)));
  for (const { name, code } of programs) writeFileSync(join(folder, `${name}.mjs`), code);
  return folder;
}

/** Starts HAProxy at `port`. `start` resolves when a new process of the service gets requests. */
async function setUp(folder: string) {
  const command = [process.execPath, join(folder, "node_modules/serf-ts/dist/serf.cjs")];
  const lb = await sandbox.startAgent({
    kind: "ours",
    name: "lb",
    profile: "lan",
    command,
    args: [`-plugin-dir=${folder}/p`],
  });
  const port = await sandbox.port();
  expect(await askAgent(lb, "plugin", "install", "haproxy", `bind=127.0.0.1:${port}`, "service=shop")).toMatchObject({
    code: 0,
  });
  const client = await connectSerf({ address: lb.rpcAddress });
  sandbox.onClose(async () => {
    client.close();
    await lb.leave();
  });
  const start = async (name: string): Promise<RunningProcess> => {
    const before = (await client.services(name)).map((one) => one.port);
    const child = new RunningProcess(process.execPath, [join(folder, `${name}.mjs`)], {
      title: name,
      env: { HOST: "127.0.0.1", SEED: lb.address },
    });
    sandbox.onClose(() => child.kill());
    const patience = { what: `a new instance of ${name}`, deadlineMs: 90_000, witnesses: [child, lb] };
    await waitFor(
      async () => (await client.services(name)).some((one) => one.serving && !before.includes(one.port)),
      patience,
    );
    if (before.length === 0) await waitFor(async () => (await fetch(`http://127.0.0.1:${port}/hello/42`)).ok, patience);
    return child;
  };
  return { port, start };
}

/** Begins a request at each interval, and repeats none. Returns a function that stops, and awaits all answers. */
function startLoad(port: number, path: string, expected: string, intervalMs: number) {
  const failures: string[] = [];
  const request = async (): Promise<void> => {
    const answer = await fetch(`http://127.0.0.1:${port}${path}`)
      .then((response) => response.text())
      .catch((error) => `${error}: ${error.cause}`);
    if (answer !== expected) failures.push(`${new Date().toISOString()} ${answer}`);
  };
  const requests = [request()];
  const timer = setInterval(() => requests.push(request()), intervalMs);
  const stop = async () => {
    clearInterval(timer);
    return { path, requests: (await Promise.all(requests)).length, failures };
  };
  sandbox.onClose(stop);
  return stop;
}
