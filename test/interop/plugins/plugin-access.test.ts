/** Who can bring code into an agent: real users, machines and sockets. Changing the user needs root. */

import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, test } from "vitest";
import { whyNoNetworks } from "../../support/network/netns.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { canChangeUser } from "../../support/system/change-user.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const [root, owner, stranger] = [0, 60_001, 60_002];
const refusal = /Only the agent's owner may use .* as root or as the agent's user, or set rpc_auth/;
const sandbox = useSandbox();
let programs = "";

interface Who {
  readonly user: number;
  readonly place?: readonly string[];
  readonly env?: Record<string, string>;
}

/** Node starts as root, because other users may not reach its file. */
function start({ user, place = [], env = {} }: Who, args: readonly string[]): RunningProcess {
  const become = `data:text/javascript,if(process.getuid()!==${user}){process.setgid(${user});process.setuid(${user})}`;
  const [program = "", ...rest] = [...place, process.execPath, "--import", become, join(programs, "serf.cjs"), ...args];
  const command = new RunningProcess(program, rest, { title: `user ${user}: serf ${args.join(" ")}`, env });
  sandbox.onClose(() => command.kill());
  return command;
}

async function startAgent(
  args: (folder: string) => readonly string[] = () => [],
  as: Who = { user: owner },
  ofFolder = as.user,
) {
  const folder = await sandbox.folder();
  chownSync(folder, ofFolder, ofFolder);
  const port = await sandbox.port();
  const common = [`-bind=127.0.0.1:${await sandbox.port()}`, `-rpc-addr=127.0.0.1:${port}`, `-data-dir=${folder}`];
  const agent = start(as, ["agent", ...common, ...args(folder)]);
  await waitFor(() => agent.output.includes("Log data will now"), { what: "the agent", witnesses: [agent] });
  const [, address = ""] = /RPC addr: '(.*)'/.exec(agent.output) ?? [];
  const serf = async (who: Who, ...words: string[]) => {
    const command = start({ ...who, env: { SERF_RPC_ADDR: address, ...who.env } }, words);
    return { code: await command.exited, output: command.output };
  };
  let count = 0;
  /** Resolves to "ran" if the client's command has run, and otherwise to the error. */
  const bringCode = async (who: Who): Promise<string> => {
    const mark = join(folder, `ran-${++count}`);
    const checks = `checks=${JSON.stringify({ command: `touch ${mark}` })}`;
    const { code, output } = await serf(who, "plugin", "install", "check", `-as=c${count}`, checks);
    if (code === 0) await waitFor(() => existsSync(mark), { what: "the command to run", witnesses: [agent] });
    return existsSync(mark) ? "ran" : output;
  };
  return { agent, folder, port, serf, bringCode };
}

describe.skipIf(process.platform !== "linux" || !canChangeUser())("plugins over RPC", async () => {
  const hasNetworks = (await whyNoNetworks()) === undefined;

  beforeAll(async () => {
    programs = await sandbox.folder();
    const dist = fileURLToPath(new URL("../../../dist", import.meta.url));
    for (const name of readdirSync(dist).filter((file) => file.endsWith(".cjs"))) {
      cpSync(join(dist, name), join(programs, name));
      chmodSync(join(programs, name), 0o644);
    }
    chmodSync(programs, 0o755);
  });

  test("root and the agent's user can install plugins, and another local user is refused and logged", async () => {
    const { agent, bringCode } = await startAgent();
    expect(await bringCode({ user: root })).toBe("ran");
    expect(await bringCode({ user: owner })).toBe("ran");
    const said = await bringCode({ user: stranger });
    expect(said).toMatch(refusal);
    expect(said).toContain(`it runs as user ${stranger}`);
    expect(agent.output).toMatch(/\[WARN\] agent.ipc: Refused ipc.client: 127\.0\.0\.1:\d+: .*"plugin install"/);
  });

  test("an agent on loopback without a key accepts runs only from agents of its own user and of root", async () => {
    const bind = `127.0.0.1:${await sandbox.port()}`;
    await startAgent(() => ["-node=target", `-bind=${bind}`, "-event-handler=run:job=echo done"]);
    const runAs = async (user: number) => {
      const { serf } = await startAgent(() => [`-node=of-${user}`, `-join=${bind}`], { user });
      return (await serf({ user }, "run", "-node=target", "job")).output;
    };
    const [ofOwner, ofRoot, ofStranger] = [await runAs(owner), await runAs(root), await runAs(stranger)];
    for (const output of [ofOwner, ofRoot]) expect(output).toContain("1 ok");
    expect(ofStranger).toMatch(/1 refused: .*another user's agent only with an encryption key/);
  });

  test("only a deploy's script, as any user, and the agent's owner can cut over, also after a restart", async () => {
    const folder = await sandbox.folder();
    chownSync(folder, owner, owner);
    const script = `cd ${folder}; env | tee env; touch ready; while [ -e env ] && [ ! -e go ]; do sleep 0.1; done`;
    const handler = JSON.stringify({ events: "run:deploy", script, start_first: ["shop"] });
    const address = `127.0.0.1:${await sandbox.port()}`;
    const flags = () => ["-node=web", `-data-dir=${folder}`, `-rpc-addr=${address}`, `-event-handler=${handler}`];
    const former = await startAgent(flags);
    const deployed = former.serf({ user: root }, "deploy", "-node=web", "shop", "1");
    await waitFor(() => existsSync(join(folder, "ready")), { what: "the script", witnesses: [former.agent] });
    former.agent.signal("SIGTERM");
    await former.agent.exited;
    const { agent, serf } = await startAgent(flags);
    await serf({ user: root }, "register", '{"name": "shop", "port": 80, "check": {"command": "true"}}');

    const lines = readFileSync(join(folder, "env"), "utf8").matchAll(/^(SERF_RUN_\w+)=(.*)/gm);
    const env = Object.fromEntries([...lines].map(([, name, value]) => [name, value]));
    const { SERF_RUN_TOKEN: token, ...known } = env;
    const refused = await serf({ user: stranger, env: known }, "cutover");
    expect(refused).toEqual({ code: 1, output: expect.stringMatching(/as user 60002.*keep the variables SERF_RUN_/) });
    await expect.poll(() => agent.output).toMatch(/Refused ipc.client: .* may cut over/);
    expect(agent.output).not.toContain("cutover step");

    expect(await serf({ user: stranger, env }, "cutover")).toMatchObject({ code: 0 });
    const steps = () => agent.output.match(/(?<=cutover step ')\w+(?=' by ipc.client: 127)/g);
    await expect.poll(steps).toEqual(["begin", "share", "drain", "finish"]);
    for (const user of [root, owner]) expect(await serf({ user, env: known }, "cutover")).toMatchObject({ code: 0 });
    writeFileSync(join(folder, "go"), "");
    const result = async () => (await serf({ user: owner }, "run", `-result=${env["SERF_RUN_ID"]}`)).output;
    await expect.poll(result).toMatch(/SERF_RUN_TOKEN=.*1 ok/s);

    const saved = readdirSync(join(folder, "runs")).map((name) => readFileSync(join(folder, "runs", name), "utf8"));
    const shown = [await result(), (await deployed).output, former.agent.output, agent.output, ...saved];
    expect(shown.join()).not.toContain(token.slice(-32));
  });

  test("only the agent's owner can register and deregister instances", async () => {
    const { serf } = await startAgent();
    for (const words of [
      ["register", "api:80"],
      ["deregister", "api"],
    ]) {
      expect((await serf({ user: stranger }, ...words)).output).toContain("Only the agent's owner may register");
      expect(await serf({ user: owner }, ...words)).toMatchObject({ code: 0 });
    }
  });

  test("with plugin_access=anyone, another local user can register instances", async () => {
    const { serf } = await startAgent(() => ["-plugin-access=anyone"]);
    expect(await serf({ user: stranger }, "register", "api:80")).toMatchObject({ code: 0 });
  });

  test("another local user can use only the commands that neither choose code to run nor reveal secrets", async () => {
    const { folder, serf } = await startAgent(() => ["-event-handler=run:job=true"]);
    const programsOption = `programs=${JSON.stringify({ name: "p", command: ["sleep", "60"], env: { PASSWORD: "hush" } })}`;
    const templates = `templates=${JSON.stringify({ text: "hush", destination: join(folder, "out") })}`;
    writeFileSync(join(folder, "secret"), "hush");
    expect(await serf({ user: owner }, "plugin", "install", "process", programsOption)).toMatchObject({ code: 0 });
    expect(await serf({ user: owner }, "plugin", "install", "template", templates)).toMatchObject({ code: 0 });

    const open = ["members", "event deploy", "tags -set a=b", "run -list", "maint -enable", "plugin list"];
    const ofPlugins = ["search", "info process", "info template"];
    for (const words of [...open, ...ofPlugins.map((it) => `plugin ${it}`)]) {
      const { code, output } = await serf({ user: stranger }, ...words.split(" "));
      expect(code, `${words}: ${output}`).toBe(0);
      expect(output, words).not.toContain("hush");
    }
    const closed = ["configure template wait=1s", "template render", `template render ${folder}/secret`];
    const changes = [
      "logs process",
      "disable process",
      "enable process",
      "remove process",
      "process restart p",
      "process status",
    ];
    for (const words of [...closed, ...changes, `install ${folder}`, "install npm:x"]) {
      const result = await serf({ user: stranger }, "plugin", ...words.split(" "));
      expect(result, words).toEqual({ code: 1, output: expect.stringMatching(refusal) });
    }
    for (const words of ["info process", "template render"])
      expect((await serf({ user: owner }, "plugin", ...words.split(" "))).output).toContain("hush");
  });

  test("only the owner sees the arguments of handlers and checks, and the messages of plugins, on every member", async () => {
    const key = `-encrypt=${Buffer.alloc(32, 7).toString("base64")}`;
    const plugin = await sandbox.folder();
    chmodSync(plugin, 0o755);
    const code = `import { definePlugin } from "serf-ts/plugins";
      export default definePlugin({ name: "own", description: "a", options: {}, start: (it) => it.setProblem("hush-plugin") ?? {} });`;
    writeFileSync(join(plugin, "index.mjs"), code, { mode: 0o644 });
    const first = await startAgent(() => ["-node=first", key, "-event-handler=user=false hush-handler"]);
    const [, address] = /Bind addr: '(.*)'/.exec(first.agent.output)!;
    const second = await startAgent(() => ["-node=second", key, `-join=${address}`]);
    for (const words of [
      [plugin],
      ["check", 'checks={"command": "echo a; echo $0-output | sed s/.*-/hush-/; false hush-check", "interval": "1s"}'],
    ])
      expect(await first.serf({ user: owner }, "plugin", "install", ...words)).toEqual({
        code: 0,
        output: expect.any(String),
      });
    const seen = async ({ serf }: typeof first, user: number, commands: readonly string[]) => {
      const said = await Promise.all(commands.map((words) => serf({ user }, ...words.split(" "))));
      return [...new Set(JSON.stringify(said).match(/hush-\w+/g))].sort();
    };
    await expect.poll(() => seen(first, owner, ["plugin check status"])).toEqual(["hush-output"]);
    const local = [
      "services -detailed",
      "info",
      "plugin list",
      "plugin info own",
      "plugin check status",
      "maint",
      "doctor",
    ];
    expect(await seen(first, stranger, [...local, "monitor", "plugin logs own -follow"])).toEqual([]);
    expect(await seen(second, stranger, ["doctor"])).toEqual([]);
    expect(await seen(first, owner, local)).toEqual(["hush-handler", "hush-output", "hush-plugin"]);
    expect(await seen(second, owner, ["doctor"])).toContain("hush-plugin");
    expect((await first.serf({ user: stranger }, "info")).output).toMatch(/user: = false\n/);
  });

  test.skipIf(requirePeer("serf") === undefined)(
    "HashiCorp Serf's client works for every local user, and with keys only for the owner",
    async () => {
      const key = Buffer.alloc(32, 7).toString("base64");
      const { agent, port } = await startAgent(() => ["-node=a", `-encrypt=${key}`]);
      const [, address] = /Bind addr: '(.*)'/.exec(agent.output)!;
      cpSync(requirePeer("serf")!, join(programs, "hashicorp"));
      const env = { SERF_RPC_ADDR: `127.0.0.1:${port}` };
      const serf = (uid: number, words: string) =>
        spawnSync(join(programs, "hashicorp"), words.split(" "), { uid, gid: uid, env, cwd: "/", encoding: "utf8" });
      for (const user of [root, owner]) expect(serf(user, "keys -list").stdout).toContain(key);
      for (const words of ["keys -list", `keys -install=${key}`, `keys -use=${key}`, `keys -remove=${key}`]) {
        const { status, stderr, stdout } = serf(stranger, words);
        expect([status, stdout + stderr], words).toEqual([1, expect.stringMatching(/owner may.*sudo/)]);
        expect(stdout).not.toContain(key);
      }
      const open = [
        "members",
        "info",
        "event a",
        "query -timeout=200ms a",
        "tags -set a=b",
        `join ${address}`,
        "rtt a",
      ];
      for (const words of [...open, "force-leave b", "leave"])
        expect(serf(stranger, words), words).toMatchObject({ status: 0 });
    },
  );

  test("a handler of the agent can install a plugin", async () => {
    const install = `/proc/$PPID/exe ${programs}/serf.cjs plugin install hosts file=`;
    const { serf } = await startAgent((folder) => [`-event-handler=run:add=${install}${folder}/hosts`], { user: root });
    expect(await serf({ user: root }, "run", "add")).toEqual({
      code: 0,
      output: expect.stringContaining("Installed: hosts"),
    });
  });

  test("any user with the rpc_auth key can install plugins, and root without the key cannot", async () => {
    const env = { SERF_RPC_AUTH: "key" };
    const { bringCode } = await startAgent(undefined, { user: owner, env });
    expect(await bringCode({ user: stranger, env })).toBe("ran");
    expect(await bringCode({ user: root })).toContain("Authentication required");
  });

  test("a user who can open the RPC Unix socket can install plugins", async () => {
    const { folder, bringCode } = await startAgent((at) => [`-rpc-addr=unix://${at}/rpc.sock`]);
    chmodSync(folder, 0o755);
    expect(await bringCode({ user: stranger })).toContain("permission denied");
    chmodSync(join(folder, "rpc.sock"), 0o666);
    expect(await bringCode({ user: stranger })).toBe("ran");
  });

  test.skipIf(!hasNetworks)(
    "root on another machine cannot install plugins, and the local owner can over IPv4 and IPv6",
    async () => {
      const [here, there] = await (await sandbox.network()).addHosts(2);
      const { agent, serf, bringCode } = await startAgent(() => ["-rpc-addr=:7373"], {
        user: owner,
        place: here!.exec,
      });
      for (const host of [here!.address, `[${here!.address6}]`]) {
        const env = { SERF_RPC_ADDR: `${host}:7373` };
        expect(await serf({ user: root, place: there!.exec, env }, "members")).toMatchObject({ code: 0 });
        expect(await bringCode({ user: root, place: there!.exec, env })).toContain("it is on another machine");
        expect(await bringCode({ user: owner, place: here!.exec, env })).toBe("ran");
        expect(await bringCode({ user: stranger, place: here!.exec, env })).toMatch(refusal);
      }
      expect(agent.output).toContain(`Refused ipc.client: ${there!.address}:`);
    },
  );

  const asNobody = ["unshare", "--user", "--map-user=65534", "--map-group=65534"];
  const hasUserNamespaces = spawnSync(asNobody[0]!, [...asNobody.slice(1), "true"]).status === 0;

  test.skipIf(!hasUserNamespaces)(
    "users outside the agent's user namespace are not mistaken for its user nobody",
    async () => {
      // Root outside owns the folder, and is "nobody" inside.
      const { agent, bringCode } = await startAgent(undefined, { user: 65_534, place: asNobody }, root);
      expect(await bringCode({ user: stranger })).toContain("its user is unknown");
      const inside = ["nsenter", "--user", "--preserve-credentials", `--target=${agent.pid}`];
      expect(await bringCode({ user: 65_534, place: inside })).toBe("ran");
    },
  );

  test("a plugin search term is never passed to npm as an option", async () => {
    const bin = await sandbox.folder();
    writeFileSync(join(bin, "npm"), '#!/bin/sh\necho "$*" >"$0.words"; echo "[]"', { mode: 0o755 });
    const { serf } = await startAgent(undefined, { user: root, env: { PATH: `${bin}:${process.env["PATH"]}` } });
    expect(await serf({ user: stranger }, "plugin", "search", "-npm", "--", "--cache=/etc")).toMatchObject({ code: 0 });
    expect(readFileSync(join(bin, "npm.words"), "utf8")).toMatch(/ -- .*--cache=\/etc\n$/);
  });

  test("plugin_access=anyone lets every user install plugins, with a warning and a doctor finding", async () => {
    const { agent, serf, bringCode } = await startAgent(() => ["-plugin-access=anyone"]);
    expect(await bringCode({ user: stranger })).toBe("ran");
    expect(agent.output).toMatch(/\[WARN\] agent: With plugin_access=anyone, everyone who reaches/);
    expect(await serf({ user: owner }, "doctor")).toEqual({
      code: 1,
      output: expect.stringContaining("RPC clients can run any command"),
    });
  });

  test("plugin_access=anyone causes no warning or doctor failure if rpc_auth is set", async () => {
    const who = { user: owner, env: { SERF_RPC_AUTH: "key" } };
    const { agent, serf } = await startAgent(() => ["-plugin-access=anyone"], who);
    expect(await serf(who, "doctor")).toMatchObject({ code: 0 });
    expect(agent.output).not.toContain("[WARN]");
  });

  test("with plugin_access=files, even root can change plugins only through their files", async () => {
    const { agent, folder, serf, bringCode } = await startAgent(() => ["-plugin-access=files"]);
    expect(await bringCode({ user: root })).toContain("turned off by plugin_access=files");
    mkdirSync(join(folder, "plugins"));
    const file = { plugin: "hosts", options: { file: join(folder, "hosts") } };
    writeFileSync(join(folder, "plugins/hosts.json"), JSON.stringify(file));
    agent.signal("SIGHUP");
    await waitFor(() => existsSync(join(folder, "hosts")), { what: "the plugin to run", witnesses: [agent] });
    for (const words of ["configure hosts domain=x", "enable hosts", "disable hosts", "remove hosts"])
      expect((await serf({ user: root }, "plugin", ...words.split(" "))).output).toContain("turned off");
    expect(await serf({ user: root }, "plugin", "hosts", "render")).toMatchObject({ code: 0 });
  });
});
