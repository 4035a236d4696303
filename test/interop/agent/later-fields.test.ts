/** After a downgrade, the agent opens state in which a later release has saved further fields. */

import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, test } from "vitest";
import { readSources } from "../../../src/agent/data-dir/instances-file.ts";
import { InstanceFiles } from "../../../src/plugin-host/instance-files.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const balancers = ["haproxy", "nginx"] as const;
const keyOf = (byte: number) => Buffer.alloc(16, byte).toString("base64");
/** The keys of these objects are names, and not fields. */
const maps = ["tags", "paths", "files", "receivers", "tag"];

const stateFiles = [
  ...["instances", "joined", "keyring", "maintenance", "paths", "record", "serf-hand-over", "served.json"],
  ...["members.json", "outages.json", "pools.json", "processes.json", "workers.json"],
  ...["history-runs.ndjson", "outages.ndjson", "roster.ndjson"],
];

/** Declares its instance only once, so after a restart the instance comes from the saved state. */
const source = `import { existsSync, mkdirSync } from "node:fs";
export const plugin = { name: "source", description: "Declares an instance", options: {}, async start(context) {
  const mark = (await context.dataDirectory()) + "/started";
  if (!existsSync(mark)) await context.services.set([{ name: "blog", port: 81, check: { command: "true" } }]);
  mkdirSync(mark, { recursive: true });
  return {};
} };`;

/** Adds a field to each object in each JSON file that only the agent writes. Returns the names of these files. */
function addFields(dataDir: string): string[] {
  const extend = (text: string) =>
    JSON.stringify(JSON.parse(text), (key, value) =>
      value?.constructor === Object && !maps.includes(key) ? { ...value, later: [1] } : value,
    );
  return readdirSync(dataDir, { recursive: true, encoding: "utf8" }).flatMap((name) => {
    const path = join(dataDir, name);
    const isOfOperator = /^(tags|plugins\/\w+)\.json$|^tags$/.test(name);
    const text = statSync(path).isFile() && !isOfOperator ? readFileSync(path, "utf8") : "";
    if (!text.startsWith("{")) return [];
    writeFileSync(path, /\.(ndjson|jsonl)$/.test(name) ? text.replace(/.+/g, extend) : extend(text));
    return basename(name).replace(/^\w+\.record$/, "record");
  });
}

test.skipIf(!balancers.every(requirePeer))(
  "each state file opens with unknown fields",
  { timeout: 180_000 },
  async () => {
    const folder = await sandbox.folder();
    const path = (name: string) => join(folder, name);
    const optionsOf = (name: string) => ({
      kind: "ours" as const,
      name,
      args: [`-data-dir=${path(name)}`, `-encrypt=${keyOf(1)}`, "-event-handler=run:job=true"],
    });
    let agent = await sandbox.startAgent(optionsOf("d1"));
    const other = await sandbox.startAgent({ ...optionsOf("d2"), join: [agent] });
    const serf = async (line: string) => {
      const { code, stdout, stderr } = await commandHere(line.split(" "), {
        SERF_RPC_ADDR: agent.rpcAddress,
      });
      expect(code, stdout + stderr).toBe(0);
      return stdout;
    };
    const poolsOf = async () => `pools=[{"name":"shop","service":"shop","bind":"127.0.0.1:${await sandbox.port()}"}]`;
    mkdirSync(path("source"));
    writeFileSync(path("source/index.mjs"), source);
    const dashboard = `127.0.0.1:${await sandbox.port()}`;
    await serf(`plugin install dashboard listen=${dashboard}`);
    await serf(`plugin install ${path("source")}`);
    await serf(`plugin install webhook urls=[{"url":"http://127.0.0.1:${await sandbox.port()}","events":["outage"]}]`);
    await serf('plugin install process programs=[{"name":"idle","command":["sleep","600"]}]');
    await serf(`register {"name":"shop","port":${await sandbox.port()},"check":{"command":"true"}}`);
    await serf("deploy -handler=job shop 1");
    for (const name of balancers) await serf(`plugin install ${name} ${await poolsOf()}`);
    await serf(`keys -install=${keyOf(2)}`);
    await serf("maint -enable -service=shop");
    await serf("maint -enable");
    const history = async () => (await fetch(`http://${dashboard}/v1/history?topic=runs`)).json();
    await expect.poll(async () => JSON.stringify(await history()), { timeout: 60_000 }).toContain("1 ok");
    const look = async () => [
      await serf("services"),
      await serf("run -list"),
      (await serf("keys -list")).includes(keyOf(2)),
    ];
    const before = [await look(), await history()];

    agent.process.signal("SIGTERM");
    await agent.process.exited;
    expect(addFields(path("d1"))).toEqual(expect.arrayContaining(stateFiles));
    const home = path("d1/plugins");
    expect.soft(new InstanceFiles({ all: [home], home }).readServed("haproxy")).toBeDefined();
    agent = await sandbox.startAgent({ ...optionsOf("d1"), place: agent.place, join: [other] });
    await expect.poll(async () => (await serf("plugin list")).match(/ running/g), { timeout: 60_000 }).toHaveLength(6);
    await expect.poll(async () => [await look(), await history()], { timeout: 30_000 }).toMatchObject(before);
    expect(Object.keys((await history()) as object)).toEqual(Object.keys(before[1] as object));
    expect(
      agent.log.split("\n").filter((line) => /later|damaged|Cannot read|Failed to read|is ignored/.test(line)),
    ).toEqual([]);

    await serf("register wiki:82");
    const saved = JSON.parse(readFileSync(path("d1/instances"), "utf8"));
    expect(saved.registered[0]).toMatchObject({ later: [1], check: { later: [1] } });
    await expect(serf(`register ${JSON.stringify(saved.registered[0])}`)).rejects.toThrow("later");
    writeFileSync(path("d1/instances"), JSON.stringify({ ...saved, version: 2 }));
    expect(() => readSources({ dataDir: path("d1"), services: [] })).toThrow("of version 1");
  },
);
