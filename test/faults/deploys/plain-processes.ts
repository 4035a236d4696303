/** The shop as processes that a script starts, and stops without grace. It registers those that are not programs. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { AgentService } from "../pools/service.ts";
import type { Application } from "./application.ts";
import { type Case, isInPlace as isDeployedInPlace } from "./cases.ts";
import { shopUrl } from "./layout.ts";

export class PlainProcesses implements Application {
  readonly handler: object;
  private readonly agent: AgentService;
  private readonly isInPlace: boolean;
  private readonly script: string;

  constructor(agent: AgentService, drawn: Case, key: string) {
    const isInPlace = isDeployedInPlace(drawn);
    this.agent = agent;
    this.isInPlace = isInPlace;
    agent.server.write("shop/next-port", "8000");
    this.script = agent.server.write("shop/deploy.sh", scriptFor(agent, drawn, key));
    this.handler = isInPlace
      ? { events: "run:deploy", script: `sh ${this.script} in_place` }
      : { events: "run:deploy", script: `sh ${this.script} start_first`, start_first: ["shop"] };
  }

  nextPorts(): string {
    return this.isInPlace ? "8000-8001" : `${this.read("next-port")}-8099`;
  }

  async startByHand(version: string): Promise<void> {
    await this.agent.server.run(["sh", "-c", `echo ${version} | ${this.agent.rpcVariable} sh ${this.script} add`]);
  }

  hasStarted(version: string): boolean {
    return existsSync(this.agent.server.outside(`shop/started-${version}`));
  }

  signal(version: string, signal: NodeJS.Signals): void {
    for (const file of readdirSync(this.agent.server.outside("shop"))) {
      try {
        const pid = file.endsWith(`.${version}.pid`) ? Number(this.read(file)) : 0;
        if (this.agent.server.runs(pid)) process.kill(-pid, signal);
      } catch {
        // The script has just stopped it.
      }
    }
  }

  private read(file: string): string {
    return readFileSync(this.agent.server.outside(`shop/${file}`), "utf8").trim();
  }
}

/** The ID of a registered instance is its port. `start_first` is the script of docs/guides/DEPLOY.md, or of LIBRARY.md. */
function scriptFor({ build, name, server }: AgentService, { application, url }: Case, key: string): string {
  const isProgram = application !== "registered";
  return `set -e
cd ${server.disk}/shop
read -r version
export CLUSTER_KEY=${key} LIBRARY=${build}/dist/index.js WORKERS=${application === "workers" ? 2 : 1}
export SHOP_URL=${url ? shopUrl : ""}
serf() { "${process.execPath}" "${build}/dist/serf.cjs" "$@"; }
start() {
  setsid "${process.execPath}" "${join(import.meta.dirname, isProgram ? "shop-program.mjs" : "shop.mjs")}" ${name} "$1" "$version" >>log 2>&1 &
  echo $! >"$1.$version.pid"
  : >"started-$version"
}
stop() {
  pid=$(cat "$1".*.pid)
  while [ "/proc/$pid/cwd" -ef . ]; do kill -9 "-$pid" || true; sleep 0.05; done
  rm "$1".*.pid
}
add() {
  port=$(cat next-port)
  echo $((port + 2)) >next-port
  start "$port"
  check='{"http": "/health", "interval": "1s", "timeout": "3s", "fall": 2}'
  ${isProgram} || serf register "$(printf '{"name": "shop", "id": "%s", "port": %s, "check": %s${url ? `, "url": "${shopUrl}"` : ""}}' "$port" "$port" "$check")" >/dev/null
}
remove() { ${isProgram} || serf deregister -id "$1" shop >/dev/null; stop "$1"; }
in_place() {
  if [ "$(cat next-port)" = 8000 ]; then add; else stop 8000; start 8000; fi
}
start_first() {
  add
  old=$(serf cutover) || { [ $? != 1 ] || remove "$port"; exit 1; }
  if ${isProgram}; then old=$(ls *.pid | sed "/^$port/d; s/[.].*//"); fi
  for id in $old; do remove "$id"; done
}
"$1"
`;
}
