/** A machine with HAProxy or nginx and one agent. If the tests run as root, the agent is `nobody`, and cannot read the keys. */

import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { askSocket } from "../../../src/plugins/built-in/haproxy/runtime-socket.ts";
import { askAgent, pluginsOf } from "../../support/agents/ask-agent.ts";
import type { Sandbox } from "../../support/sandbox.ts";
import { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";

const asNobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] as const;
const needs = ["test", "-r", import.meta.filename, "-a", "-x", process.execPath];
export const hasSecondUser =
  process.getuid?.() === 0 && spawnSync(asNobody[0], [...asNobody.slice(1), ...needs]).status === 0;

export async function startMachine(
  sandbox: Sandbox,
  plugin: string,
  program: string,
  run: "child" | "service",
  flags: readonly string[] = [],
) {
  // Another user cannot enter the folders of the sandbox.
  const folder = mkdtempSync("/tmp/serf-sites-");
  sandbox.onClose(() => rm(folder, { recursive: true, force: true }));
  chmodSync(folder, 0o755);
  for (const name of ["own", "private"]) mkdirSync(`${folder}/${name}`, { mode: 0o700 });
  const isNobody = hasSecondUser && run === "service";
  const config = `${folder}/own/sites.cfg`;
  writeFileSync(config, "");
  if (isNobody) execFileSync("chown", ["-R", "65534", `${folder}/own`]);
  const service =
    run === "child" ? undefined : await (plugin === "nginx" ? startNginx : startHaproxy)(sandbox, program, folder);
  const args = [`-plugin-dir=${folder}/own/p`, ...flags];
  for (const name of ["shop", "api", "blog"]) args.push(`-service=${name}:${await listen(sandbox, echo(name))}`);
  const place = { bindPort: await sandbox.port(), rpcPort: await sandbox.port() };
  const user = isNobody && { host: { exec: asNobody, address: "127.0.0.1" } };
  const env = { PATH: `${folder}:${process.env["PATH"]}`, ...(isNobody && { TMPDIR: `${folder}/own` }) };
  const startAgent = async () => {
    const started = await sandbox.startAgent({ kind: "ours", name: "lb", args, place, env, ...user });
    sandbox.onClose(() => started.leave());
    return started;
  };
  let agent = await startAgent();
  const own = [`program=${program}`, `run=${run}`, `config=${config}`, "start_wait=0s", ...(service?.options ?? [])];
  const command = async (...words: string[]) => {
    const { code, stdout, stderr } = await askAgent(agent, ...words);
    return `${code} ${stdout}${stderr}`;
  };
  return {
    folder,
    service,
    command,
    file: () => readFileSync(config, "utf8"),
    install: (...words: string[]) => command("plugin", "install", plugin, ...own, ...words),
    configure: (...words: string[]) => command("plugin", "configure", plugin, ...words),
    setPools: (pools: readonly object[]) => command("plugin", "configure", plugin, `pools=${JSON.stringify(pools)}`),
    until: (what: string, holds: () => unknown) => waitFor(holds, { what, witnesses: [agent] }),
    async stateOf(name = plugin) {
      const { state, problem } = (await pluginsOf(agent)).find(({ instance }) => instance === name)!;
      return `${state}: ${problem}`;
    },
    stopAgent: () => agent.leave(),
    async startAgent(...flags: string[]) {
      args.push(...flags);
      agent = await startAgent();
    },
    /** Saves a changed copy of the plugin's file while the agent is down. */
    async restartWith(edit: (text: string) => string, name = plugin) {
      await agent.leave();
      writeFileSync(`${folder}/own/p/${name}.json`, edit(readFileSync(`${folder}/own/p/${plugin}.json`, "utf8")));
      agent = await startAgent();
    },
    /** Writes NAME.crt, NAME.key, and both in NAME.pem. Returns the path without these endings. */
    certify(name: string, unit = "first") {
      const path = `${folder}/private/${name}`;
      const subject = `-subj /CN=${name}.example/OU=${unit} -addext subjectAltName=DNS:${name}.example,DNS:*.${name}.example`;
      const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes ${subject} -keyout ${path}.key -out ${path}.crt`;
      execFileSync("openssl", words.split(" "), { stdio: "ignore" });
      writeFileSync(`${path}.pem`, `${readFileSync(`${path}.crt`)}${readFileSync(`${path}.key`)}`);
      return path;
    },
  };
}

async function startHaproxy(sandbox: Sandbox, program: string, folder: string) {
  const [base, socket, master] = [`${folder}/base.cfg`, `${folder}/own/a`, `${folder}/own/m`];
  const times = "timeout connect 5s\ntimeout client 30s\ntimeout server 30s";
  writeFileSync(base, `global\nstats socket ${socket} mode 666 level admin\ndefaults\n${times}\n`);
  const process = start(sandbox, program, [
    "-W",
    "-S",
    `${master},mode,666`,
    "-f",
    base,
    "-f",
    `${folder}/own/sites.cfg`,
  ]);
  await waitFor(() => askSocket(socket, "show info"), { what: "HAProxy", witnesses: [process] });
  const options = [`base_config=${base}`, `socket=${socket}`, `master_socket=${master}`];
  return { process, options, reload: () => process.signal("SIGUSR2") };
}

async function startNginx(sandbox: Sandbox, program: string, folder: string) {
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const http = `access_log off; ${paths.join(" ")} include own/sites.cfg;`;
  writeFileSync(`${folder}/nginx.conf`, `daemon off; pid pid; error_log error.log; events {} http { ${http} }\n`);
  const flags = ["-p", folder, "-c", `${folder}/nginx.conf`];
  const process = start(sandbox, program, flags);
  await waitFor(() => readFileSync(`${folder}/pid`, "utf8") !== "", { what: "nginx", witnesses: [process] });
  const reload = () => spawnSync(program, [...flags, "-s", "reload"]).status;
  // This server stands in for sudo.
  const port = await listen(
    sandbox,
    createServer((_, response) => response.writeHead(reload() === 0 ? 200 : 500).end()),
  );
  return { process, reload, options: [`reload=curl -sf --noproxy '*' 127.0.0.1:${port} # nginx ${flags.join(" ")}`] };
}

function start(sandbox: Sandbox, program: string, args: readonly string[]): RunningProcess {
  const process = new RunningProcess(program, args, { title: program });
  sandbox.onClose(() => {
    process.signal("SIGTERM");
    return process.exited;
  });
  return process;
}

/** Answers with its name and the request's headers, and returns what a WebSocket sends. */
function echo(name: string): Server {
  return createServer(({ headers }, response) => response.setHeader("seen", JSON.stringify(headers)).end(name)).on(
    "upgrade",
    ({ headers }, socket) => {
      const key = `${headers["sec-websocket-key"]}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`;
      const accept = `Sec-WebSocket-Accept: ${createHash("sha1").update(key).digest("base64")}`;
      socket
        .on("error", () => {})
        .write(`HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n${accept}\r\n\r\n`);
      socket.pipe(socket);
    },
  );
}

async function listen(sandbox: Sandbox, server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  sandbox.onClose(async () => server.close());
  return (server.address() as AddressInfo).port;
}
