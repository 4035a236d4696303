/** An address that HAProxy or nginx cannot open stays in its configuration, while members change and the agent restarts. */

import { appendFileSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { askSocket, readProcesses } from "../../../src/plugins/built-in/haproxy/runtime-socket.ts";
import { askAgent, pluginsOf } from "../../support/agents/ask-agent.ts";
import { ask, WebServer } from "../../support/network/web.ts";
import { describeBalancer } from "../../support/peers/newest-balancers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();

/** Returns the topmost HAProxy or nginx below `pid`. */
function findProgram(pid: number): number | undefined {
  if (/\/(haproxy\.cfg|nginx\.conf)/.test(readFileSync(`/proc/${pid}/cmdline`, "utf8"))) return pid;
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
  return children.map(Number).map(findProgram).find(Boolean);
}

/**
 * One agent, which is also the only server of the pool. Its tag `port` chooses between two web servers, and its tag
 * `other_port` names a third.
 */
async function startSite(
  { onTestFinished }: TestContext,
  plugin: "haproxy" | "nginx",
  program: string,
  kind: "master_socket" | "both sockets" | "command" | "child",
) {
  const folder = await sandbox.folder();
  const [config, base, socket, master] = [`${folder}/p.cfg`, `${folder}/b.cfg`, `${folder}/a`, `${folder}/m`];
  const [port, takenPort] = [await sandbox.port(), await sandbox.port()];
  const webs = [
    await WebServer.start("one"),
    await WebServer.start("two"),
    await WebServer.start("", takenPort),
    await WebServer.start("other"),
  ] as const;
  onTestFinished(async () => void (await Promise.all(webs.map((web) => web.close()))));
  const [one, two, taken, other] = webs;
  const options = [`program=${program}`, `bind=127.0.0.1:${port}`, "quiet=20ms"];
  const masterState = () =>
    waitFor(async () => readProcesses(await askSocket(master, "show proc")) ?? false, { what: "HAProxy" });
  if (kind !== "child") {
    writeFileSync(base, `global\nstats socket ${socket} level admin\ndefaults\ntimeout connect 5s\n`);
    writeFileSync(config, "");
    const haproxy = new RunningProcess(program, ["-W", "-S", master, "-f", base, "-f", config], { title: "HAProxy" });
    onTestFinished(() => haproxy.kill());
    await waitFor(() => askSocket(socket, "show info"), { what: "HAProxy" });
    options.push("run=service", `config=${config}`, `base_config=${base}`);
    options.push(kind === "command" ? `reload=kill -USR2 ${haproxy.pid}` : `master_socket=${master}`);
    if (kind !== "master_socket") options.push(`socket=${socket}`);
  }
  const args = [`-plugin-dir=${folder}/p`, `-tag=port=${one.port}`, `-tag=other_port=${other.port}`];
  let agent = await sandbox.startAgent({ kind: "ours", name: "lb", args });
  // The sandbox would kill the agent, and its child would stay.
  onTestFinished(async () => void (await agent.leave()));
  expect(await askAgent(agent, "plugin", "install", plugin, ...options)).toMatchObject({ code: 0 });
  const state = async () => (await pluginsOf(agent)).find(({ instance }) => instance === plugin)!.problem;
  const until = (what: string, holds: () => unknown) =>
    waitFor(holds, { what, deadlineMs: 60_000, intervalMs: 100, witnesses: [agent] });
  const notes = (...names: string[]) =>
    readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((path) => names.includes(basename(path)));
  return {
    isChanging: () => readFileSync(join(folder, notes("pools.json")[0]!), "utf8").includes('"pending"'),
    one,
    two,
    taken,
    takenPort,
    port,
    base,
    until,
    file: () => readFileSync(config, "utf8"),
    failedReloads: async () => (await masterState()).failedReloads,
    configure: (...words: string[]) => askAgent(agent, "plugin", "configure", plugin, ...words),
    template: () => askAgent(agent, "plugin", plugin, "template"),
    plugin: (command: string) => askAgent(agent, "plugin", command, plugin),
    /** Leaves the data directory as an earlier version does. */
    async forgetNotes() {
      for (const path of notes("pools.json", "members.json")) rmSync(join(folder, path));
    },
    /** As an earlier version does after a rollback, it changes the file and none of the notes. */
    async rewriteFile() {
      writeFileSync(config, readFileSync(config, "utf8").replace(`:${one.port} `, `:${other.port} `));
    },
    restarts: async () => (await pluginsOf(agent)).find(({ instance }) => instance === plugin)!.restarts,
    child: () => findProgram(agent.process.pid)!,
    async reloadHaproxy() {
      const { workers } = await masterState();
      await askSocket(master, "reload").catch(() => "");
      await until("a new worker", async () => ![undefined, ...workers].includes((await masterState()).workers[0]));
    },
    reports: (text: string) => until(text, async () => expect(await state()).toContain(text)),
    addTakenBind(further = {}) {
      const path = join(folder, "p", `${plugin}.json`);
      const saved = JSON.parse(readFileSync(path, "utf8"));
      saved.options.bind = [`127.0.0.1:${port}`, `127.0.0.1:${takenPort}`];
      Object.assign(saved.options, further);
      writeFileSync(path, JSON.stringify(saved));
      agent.process.signal("SIGHUP");
    },
    async restart(signal: "SIGINT" | "SIGKILL", meanwhile = async () => {}) {
      agent.process.signal(signal);
      await agent.process.exited;
      await meanwhile();
      agent = await sandbox.startAgent({ kind: "ours", name: "lb", args });
    },
    setTag: (tag: string) => askAgent(agent, "tags", "-set", tag),
    async moveTo(web: WebServer, name: string) {
      await askAgent(agent, "tags", "-set", `port=${web.port}`);
      await until(`an answer of ${name}`, async () => (await ask(port)) === name);
    },
  };
}

describeBalancer("haproxy", ({ program }) => {
  test.concurrent("with only master_socket, a busy address in base_config costs no reload, and the pool follows", async (context) => {
    const site = await startSite(context, "haproxy", program, "master_socket");
    appendFileSync(site.base, `frontend other\nbind 127.0.0.1:${site.takenPort}\n`);
    await site.moveTo(site.two, "two");
    await site.restart("SIGINT");
    await site.moveTo(site.one, "one");
    await site.moveTo(site.two, "two");
    expect(await site.failedReloads()).toBe(0);
  });

  test.concurrent("after the agent was killed during a failing reload, the file returns to one that HAProxy can load", async (context) => {
    const site = await startSite(context, "haproxy", program, "both sockets");
    const bind = `127.0.0.1:${site.takenPort}`;
    site.addTakenBind();
    await site.until("the new file", () => site.file().includes(bind));
    await site.restart("SIGKILL");
    await site.reports(bind);
    await site.moveTo(site.two, "two");
    const isRight = (text: string) => !text.includes(bind) && text.includes(`127.0.0.1:${site.two.port} `);
    await site.until("the former bind with today's server", () => isRight(site.file()));

    const failed = await site.failedReloads();
    await site.restart("SIGINT");
    await site.reports(bind);
    expect(await site.failedReloads()).toBe(failed);
    await site.reloadHaproxy();
    const failedSince = await site.failedReloads();
    await site.moveTo(site.one, "one");
    await site.moveTo(site.two, "two");
    expect(await site.failedReloads()).toBe(failedSince);
    await site.taken.close();
    await site.until("the freed address", async () => (await ask(site.takenPort)) === "two");
  });

  test.concurrent("a child with a refused file returns to its former one, also if that fails at the first attempt", async (context) => {
    const site = await startSite(context, "haproxy", program, "child");
    site.addTakenBind();
    await site.reports("the changed file is not applied");
    let stranger: WebServer | undefined;
    await site.restart("SIGINT", async () => {
      stranger = await WebServer.start("stranger", site.port);
    });
    await site.reports("does not start").finally(() => stranger?.close());
    await site.moveTo(site.two, "two");
  });

  test.concurrent("a child that has outlived its agent is replaced, also if the first attempt to start fails", async (context) => {
    const site = await startSite(context, "haproxy", program, "child");
    site.addTakenBind();
    await site.reports("the changed file is not applied");
    const orphan = site.child();
    const runs = () => existsSync(`/proc/${orphan}/cwd`);
    context.onTestFinished(() => void (runs() && process.kill(orphan, "SIGTERM")));
    await site.restart("SIGKILL");
    await site.until("the orphan's end", () => !runs());
    await site.moveTo(site.two, "two");
  });

  test.concurrent("the former options choose the servers after disable and enable, and unknown ones change none", async (context) => {
    const site = await startSite(context, "haproxy", program, "both sockets");
    site.addTakenBind({ port_tag: "other_port" });
    await site.reports("the changed file is not applied");
    await site.restart("SIGINT");
    await site.plugin("disable");
    await site.plugin("enable");
    await site.moveTo(site.two, "two");
    await site.until("the server in the file", () => site.file().includes(`:${site.two.port} `));
    await site.until("the end of the change", () => !site.isChanging());
    await site.restart("SIGKILL", site.forgetNotes);
    await site.reports("Its servers do not follow the members");
    expect(await ask(site.port)).toBe("two");
  });

  test.concurrent("the saved options do not choose the servers after another program has written the file", async (context) => {
    const site = await startSite(context, "haproxy", program, "both sockets");
    site.addTakenBind({ port_tag: "other_port" });
    await site.reports("the changed file is not applied");
    await site.restart("SIGKILL", async () => {
      await site.rewriteFile();
      await site.reloadHaproxy();
    });
    await site.reports(`${site.takenPort}`);
    await site.setTag(`other_port=${site.two.port}`);
    await site.until("an answer of two", async () => (await ask(site.port)) === "two");
  });

  test.concurrent("a child whose edited file was refused serves its pool after an upgrade", async (context) => {
    const site = await startSite(context, "haproxy", program, "child");
    site.addTakenBind();
    await site.reports("the changed file is not applied");
    await site.restart("SIGINT", site.forgetNotes);
    await site.moveTo(site.two, "two");
  });

  test.concurrent("a child starts with its file if the template has a mistake when the agent starts", async (context) => {
    const site = await startSite(context, "haproxy", program, "child");
    const template = join(await sandbox.folder(), "template");
    writeFileSync(template, (await site.template()).stdout);
    expect(await site.configure(`template=${template}`, "start_wait=0s")).toMatchObject({ code: 0 });
    writeFileSync(template, "{{#if");
    const orphan = site.child();
    await site.restart("SIGKILL", async () => {
      process.kill(orphan, "SIGTERM");
      await site.until("the child's end", () => !existsSync(`/proc/${orphan}/cwd`));
    });
    await site.until("a new child", async () => (await ask(site.port)) === "one");
    await site.reports(template);
  });

  test.concurrent("a child stays down while the agent repeats an enable that has failed", async (context) => {
    const site = await startSite(context, "haproxy", program, "child");
    const template = join(await sandbox.folder(), "template");
    writeFileSync(template, (await site.template()).stdout);
    expect(await site.configure(`template=${template}`, "start_wait=0s")).toMatchObject({ code: 0 });
    await site.plugin("disable");
    writeFileSync(template, "{{#if");
    expect(await site.plugin("enable")).toMatchObject({ code: 1 });
    await site.until("a second repetition", async () => (await site.restarts()) >= 2);
    await expect(ask(site.port)).rejects.toThrow("ECONNREFUSED");
  });

  test.concurrent("unknown former options do not stop a pool whose servers are the same with the new ones", async (context) => {
    const site = await startSite(context, "haproxy", program, "both sockets");
    site.addTakenBind();
    await site.reports("the changed file is not applied");
    await site.restart("SIGKILL", site.forgetNotes);
    await site.reports(`${site.takenPort}`);
    await site.moveTo(site.two, "two");
  });

  test.concurrent("a refused change of bind and port_tag never sends the old port's clients to the new servers", async (context) => {
    const site = await startSite(context, "haproxy", program, "both sockets");
    const change = [`bind=127.0.0.1:${site.takenPort}`, "port_tag=other_port"];
    const answers = new Set<string>();
    let isDone = false;
    const configured = site.configure(...change).finally(() => {
      isDone = true;
    });
    while (!isDone) answers.add(await ask(site.port).catch(() => "one"));
    expect(await configured).toMatchObject({ code: 1 });
    expect([...answers]).toEqual(["one"]);
  });

  test.concurrent("while the reload command fails, the former options choose the servers until an operator reloads", async (context) => {
    const site = await startSite(context, "haproxy", program, "command");
    await site.taken.close();
    await site.configure(`bind=127.0.0.1:${site.takenPort}`, "port_tag=other_port", "reload=false");
    await site.moveTo(site.two, "two");
    await site.restart("SIGINT");
    await site.moveTo(site.one, "one");
    await site.reloadHaproxy();
    await site.setTag(`other_port=${site.two.port}`);
    await site.until("the new choice", async () => (await ask(site.takenPort)) === "two");
  });

  test.concurrent("a refused rename keeps the new file if the base no longer fits the old one, and is finished later", async (context) => {
    const site = await startSite(context, "haproxy", program, "both sockets");
    appendFileSync(site.base, `frontend own\nmode http\nbind 127.0.0.1:${site.takenPort}\ndefault_backend renamed\n`);
    expect((await site.configure("name=renamed")).stdout).toContain("haproxy is waiting");
    await site.moveTo(site.two, "two");
    expect(site.file()).toContain("backend renamed");
    await site.taken.close();
    await site.until("the freed address", async () => (await ask(site.takenPort)) === "two");
  });

  test.concurrent("an address that this machine lacks is refused, and then accepted with the setting transparent", async (context) => {
    const site = await startSite(context, "haproxy", program, "both sockets");
    const floating = `bind=192.0.2.1:${site.takenPort + 1}`;
    expect(await site.configure(floating)).toMatchObject({ code: 1 });
    expect(await site.configure(`${floating} transparent`)).toMatchObject({ code: 0 });
  });

  // This one runs alone, because it blocks the process while it waits.
  test("serf plugin configure fails for a busy address, also right after the agent's start", async (context) => {
    const site = await startSite(context, "haproxy", program, "both sockets");
    // The check of a file then takes so long that the plugin is still starting.
    const slow = join(await sandbox.folder(), "haproxy");
    writeFileSync(slow, `#!/bin/sh\nsleep 2\nexec ${program} "$@"\n`, { mode: 0o755 });
    expect(await site.configure(`program=${slow}`)).toMatchObject({ code: 0 });
    await site.setTag(`port=${site.two.port}`);
    // The agent dies as the change ends.
    const hasEnded = () => site.file().includes(`:${site.two.port} `) && !site.isChanging();
    for (const endMs = Date.now() + 30_000; !hasEnded();) expect(Date.now()).toBeLessThan(endMs);
    await site.restart("SIGKILL");
    expect(await site.configure(`bind=127.0.0.1:${site.takenPort}`)).toMatchObject({ code: 1 });
  });
});

for (const plugin of ["haproxy", "nginx"] as const)
  describeBalancer(plugin, ({ program }) => {
    test.concurrent("a child whose edited file was refused serves its pool after the agent's next start", async (context) => {
      const site = await startSite(context, plugin, program, "child");
      site.addTakenBind();
      await site.reports("the changed file is not applied");
      await site.restart("SIGINT");
      await site.moveTo(site.two, "two");
      await site.reports(`${site.takenPort}`);
      await site.moveTo(site.one, "one");
      await site.moveTo(site.two, "two");
      await site.taken.close();
      await site.until("the freed address", async () => (await ask(site.takenPort)) === "two");
    });

    test.concurrent.for([
      ["port_tag", { port_tag: "other_port" }, "other"],
      ["name", { name: "renamed" }, "two"],
    ] as const)(
      "a child that refuses a new bind and %s keeps its former choice of servers",
      async ([, further, answer], context) => {
        const site = await startSite(context, plugin, program, "child");
        site.addTakenBind(further);
        await site.reports("the changed file is not applied");
        await site.restart("SIGINT");
        await site.reports(`${site.takenPort}`);
        await site.moveTo(site.two, "two");
        await site.moveTo(site.one, "one");
        await site.moveTo(site.two, "two");
        await site.taken.close();
        await site.until("the freed address", async () => (await ask(site.takenPort)) === answer);
      },
    );

    test.concurrent("a child that ends while its template has a mistake starts again with its file", async (context) => {
      const site = await startSite(context, plugin, program, "child");
      const template = join(await sandbox.folder(), "template");
      writeFileSync(template, (await site.template()).stdout);
      expect(await site.configure(`template=${template}`)).toMatchObject({ code: 0 });
      writeFileSync(template, "{{#if");
      const ended = site.child();
      process.kill(ended, "SIGTERM");
      await site.until("the child's end", () => !existsSync(`/proc/${ended}`));
      await site.until("a new child", async () => (await ask(site.port)) === "one");
    });

    test.concurrent("a child that ends while its new options are refused starts again with its former file", async (context) => {
      const site = await startSite(context, plugin, program, "child");
      site.addTakenBind();
      await site.reports("the changed file is not applied");
      await site.restart("SIGINT");
      await site.moveTo(site.two, "two");
      const ended = site.child();
      process.kill(ended, "SIGTERM");
      await site.until("the child's end", () => !existsSync(`/proc/${ended}`));
      await site.moveTo(site.one, "one");
    });
  });
