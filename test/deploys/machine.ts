/** One machine with Docker, a registry, and an agent with the handler of the guide. All of it ends with `isolate`. */

import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { jsonFile, launch, sh, startDocker, until } from "../engines/programs.ts";

export const image = "127.0.0.1:5000/shop";
export const projects = join(tmpdir(), "srv");
const guide = readFileSync("docs/guides/DEPLOY.md", "utf8");

/** A web server that exits at once on SIGTERM. "/cgi-bin/slow" sends its answer in two halves. */
const server = `trap exit TERM
echo "starting $RELEASE"
case $RELEASE in
  exits*) sleep 0.5; echo "no database"; exit 3 ;;
  fails*) ;;
  *) echo "$RELEASE" >/health ;;
esac
httpd -f -p 8000 & wait`;
const slow = '#!/bin/sh\necho "Content-Length: 4"; echo; printf sl; sleep 0.3; printf ow';

export function inGuide(language: string): string {
  return new RegExp(`^\`\`\`${language}\\n([^\`]+)`, "m").exec(guide)![1]!;
}

/** Starts Docker and the registry, puts `serf` into PATH, and prepares the files of the images. */
export async function startEngine(flags = ""): Promise<void> {
  await sh("ip link add eth0 up type bridge; ip address add 10.0.0.1/24 dev eth0");
  const store = process.env["SERF_TS_STORE"] ? "--feature containerd-snapshotter=true --storage-driver native" : "";
  const init = '--init-path "$(command -v catatonit)"';
  const { host } = await startDocker("deploys", `--bip 172.18.0.1/16 ${init} ${store} ${flags}`);
  if (store) await sh(`docker --host ${host} info | grep io.containerd.snapshotter`);
  symlinkSync(host.slice("unix://".length), "/run/docker.sock");
  const [bin, files] = [join(tmpdir(), "bin"), join(tmpdir(), "image")];
  Object.assign(process.env, { DOCKER_HOST: host, PATH: `${bin}:${process.env["PATH"]}` });
  const registry = { version: "0.1", storage: { inmemory: {} }, http: { addr: "127.0.0.1:5000" } };
  launch(`docker-registry serve ${jsonFile("registry", registry)}`);
  await sh(
    `mkdir -p ${bin} ${files}/{bin,cgi-bin}; ln -s "$SERF_TS_COMMAND" ${bin}/serf; cp "$(command -v busybox)" ${files}/bin`,
  );
  writeFileSync(`${files}/server`, server);
  writeFileSync(`${files}/cgi-bin/slow`, slow, { mode: 0o755 });
  await sh(`for name in sh sleep httpd cat; do ln -s busybox ${files}/bin/$name; done`);
}

/** `startFirst` is added to the guide's list. Resolves to a function that kills the agent, and starts it again. */
export async function startMachine(startFirst: readonly string[]) {
  await startEngine();
  const config = JSON.parse(inGuide("json").replace("/srv", projects));
  config.event_handlers[0].start_first.push(...startFirst);
  const script = /^#!\/bin\/sh\n[^`]+/m.exec(guide)![0].replace('"shop:$version"', `"${image}:$version"`);
  config.event_handlers.push({
    events: "run:own",
    script: script.replaceAll(/shop(?=-|:8000)/g, "own"),
    start_first: ["own"],
  });
  const swap = `read -r version; docker rename swap-web swap-old
    docker run -d --name swap-web -p 8000 -l serf.service=swap:8000/health ${image}:$version
    for name in $(serf cutover); do docker rm -f $name; done`;
  config.event_handlers.push({ events: "run:swap", script: swap, start_first: ["swap"] });
  return startAgent(config);
}

/** Resolves to a function that kills the agent, and starts it again. */
export async function startAgent(config: object) {
  const flags = `-node=web-1 -bind=10.0.0.1 -data-dir=${tmpdir()}/data -config-file=${jsonFile("deploy", config)}`;
  const command = `serf agent ${flags} -encrypt=${await sh("serf keygen")}`;
  const agent = launch(command);
  await until("serf plugin install docker", /docker/, agent);
  return async (): Promise<void> => {
    await agent.kill();
    launch(command);
  };
}

/** Builds an image that answers with `release`. `instruction` is a further line of its Dockerfile. */
export async function build(tag: string, release = tag, instruction = ""): Promise<void> {
  const changes = `-c 'CMD ["/bin/sh", "/server"]' -c 'ENV RELEASE=${release}' -c '${instruction}'`;
  await sh(`tar -C ${tmpdir()}/image -c . | docker import ${changes} - ${image}:${tag}`);
}

const sites: string[] = [];

/** Returns the site's own range of host ports. A deploy refuses two sites whose ranges overlap. */
export function portRangeOf(site: string): string {
  if (!sites.includes(site)) sites.push(site);
  const first = 22_000 + 20 * sites.indexOf(site);
  return `${first}-${first + 19}`;
}

/** "@range" stands for the site's host ports. */
export function writeProject(name: string, compose: string | object): void {
  mkdirSync(join(projects, name), { recursive: true });
  const text = typeof compose === "string" ? compose : JSON.stringify(compose);
  writeFileSync(join(projects, name, "compose.yaml"), text.replaceAll("@range", portRangeOf(name)));
}

/** Resolves to the output, whose last line has the exit code. */
export function deploy(words: string): Promise<string> {
  return sh(`code=0; serf deploy -node web-1 ${words} 2>&1 || code=$?; echo "exit $code"`);
}
