/**
 * Each refusal of `serf compose-deploy` changes nothing, and its advice leads to a deploy. The comparison and the adoption
 * follow the advice of the others.
 */

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { sh } from "../../engines/programs.ts";
import { completed, connected, type Files, project, steady, web, worker } from "../comparison/case.ts";
import { build, deploy, image, portRangeOf, projects, startAgent, startEngine } from "../machine.ts";

interface Refusal {
  /** "@name" stands for the service, here and in scripts. */
  readonly files: Files;
  /** A script that runs before the first deploy. */
  readonly start?: string;
  readonly edits?: Files;
  readonly message: RegExp;
  /** What the message asks for: files to write, or a script. $1 is the first group of `message`. */
  readonly remedy: Files | string;
  /** A script that must succeed after the deploy. */
  readonly proof?: string;
}

const up = "docker compose up --detach";
const plain = project({ web: web() });
const running = (part: object, more = {}) => ({ files: project({ web: web(part) }, more), start: up, remedy: plain });
const subnet = { networks: { default: { ipam: { config: [{ subnet: "10.77.0.0/24" }] } } } };
const proxy = { image: `${image}:steady`, ports: ["8000"], depends_on: ["app"] };
const staged = { environment: { STAGE: `\${STAGE}` } };
const isProduction = "docker compose exec -T web sh -c '[ $STAGE = production ]'";
const secret = "Zq9RestOfIt";
const mounting = (volume: string, more = {}) => project({ web: web({ volumes: [`${volume}:/data`] }) }, more);
const built = (dockerfile: string) => ({ image: undefined, build: { context: ".", dockerfile } });
const withPhp = (php: object) => project({ web: web({ ...built("web"), depends_on: ["php"] }), php: worker(php) });
const dockerfile = `FROM ${image}:1\nCOPY code /\n`;
const backend = {
  files: { ...withPhp(built("php")), web: dockerfile, php: dockerfile, code: "old" },
  start: up,
  edits: { code: "new" },
};
const renamed = {
  files: project({ former: web({ volumes: ["/data"] }) }),
  start: `${up}; docker compose exec -T former sh -c 'echo kept >/data/file'`,
  edits: project({ web: web({ volumes: ["/data"] }) }),
};
/** Starts a second site in the folder ../other. `change` is a command of sed for its copy of the Compose file. */
const startOther = (change: string) =>
  `mkdir ../other-@name; cp .env ../other-@name; sed 's/@name:/other:/; ${change}' compose.yaml >../other-@name/compose.yaml
  cd ../other-@name; ${up}`;
const stopOther = "(cd ../other-@name; docker compose exec -T web cat /server; docker compose down --timeout 0)";
const inBack = { networks: ["back"] };

const refusals: Record<string, Refusal> = {
  folder: { files: {}, message: /put its compose.yaml there/, remedy: plain },
  "file-name": {
    files: { "prod.yaml": plain["compose.yaml"]! },
    message: /add COMPOSE_FILE=NAME/,
    remedy: "echo COMPOSE_FILE=prod.yaml >>.env",
  },
  label: { ...running({ labels: {} }), message: /Add that label/ },
  scale: { files: project({ web: web({ scale: 0 }) }), message: /has the scale 0/, remedy: plain },
  port: {
    ...running({ ports: ["9000:8000"] }),
    message: /Write ports: \["\$\{SERF_HOST_ADDRESS:\?\}:20000-20099:8000"\]/,
    remedy: project({ web: web({ ports: [`\${SERF_HOST_ADDRESS:?}:20000-20099:8000`] }) }),
  },
  address: {
    ...running({ ports: ["10.0.0.1:9001:8000"] }),
    message: /let a balancer listen on port 9001 of 10.0.0.1/,
    remedy: project({ web: web({ ports: [`\${SERF_HOST_ADDRESS:?}:20000-20099:8000`] }) }),
  },
  mac: { ...running({ mac_address: "02:00:00:00:00:07" }), message: /mac_address. Remove that/ },
  ip: {
    ...running({ networks: { default: { ipv4_address: "10.77.0.9" } } }, subnet),
    message: /fixed IP address. Remove that/,
    remedy: project({ web: web() }, subnet),
  },
  "host-network": { ...running({ network_mode: "host", ports: [] }), message: /Remove that, and publish the port/ },
  "pre-start": {
    ...running({ pre_start: [{ command: ["sh", "-c", "exit"] }] }),
    message: /Make it a service/,
    remedy: project({ web: web({ depends_on: { init: completed } }), init: worker({ command: ["sh", "-c", "exit"] }) }),
  },
  proxy: {
    files: project({ proxy: web(proxy), app: worker(connected) }),
    start: up,
    message: /Move the label serf.service to app, and publish its port/,
    remedy: project({ proxy, app: web() }),
    proof: "serf services @name | grep -c id= | grep -x 1",
  },
  "cut-off": {
    files: project({ web: web(), db: steady(connected) }),
    start: up,
    edits: project({ web: web(inBack), db: steady({ ...connected, ...inBack }) }, { networks: { back: {} } }),
    message: /would not reach.*Run "docker compose up -d"/,
    remedy: up,
  },
  variable: {
    files: project({ web: web(staged) }),
    start: `STAGE=production ${up}`,
    message: /not set: STAGE\./,
    remedy: "echo STAGE=production >>.env",
    proof: isProduction,
  },
  "path-variable": {
    files: project({ web: web({ environment: { STAGE: `\${HERE}` }, volumes: [`\${HERE}/run:/data`] }) }),
    start: `HERE=$PWD ${up}`,
    message: /not set: HERE\./,
    remedy: "echo HERE=$PWD >>.env",
  },
  "both-flags": {
    files: { "ops/base.yaml": { services: { web: web(staged) } }, "prod.env": "VERSION=1\nSTAGE=production\n" },
    start: "docker compose -p @name -f ops/base.yaml --env-file prod.env up --detach",
    edits: { ".env": "VERSION=1\nCOMPOSE_FILE=ops/base.yaml\nCOMPOSE_PROJECT_NAME=@name\n" },
    message: /--env-file \S*prod.env.*Give that file the same variables/,
    remedy: "echo STAGE=production >>.env",
    proof: isProduction,
  },
  "moved-folder": {
    files: project({ web: web(), db: steady({ volumes: ["./db:/db"] }) }),
    start: `cd ..; mv @name was-@name; (cd was-@name; ${up}); mv was-@name @name`,
    message: /Add COMPOSE_PROJECT_NAME=was-\S+ to.*ln -s/,
    remedy: 'echo COMPOSE_PROJECT_NAME=was-@name >>.env; ln -s "$PWD" ../was-@name',
    proof: "docker ps --quiet --filter name=@name-db | wc -l | grep -x 1",
  },
  "read-only": {
    files: { ...project({ web: web({ volumes: ["~/music:/music:ro"] }) }), "ann/music/song": "" },
    start: `HOME=$PWD/ann ${up}`,
    message: /has its data in.*Write the full path/,
    remedy: 'sed -i "s#~#$PWD/ann#" compose.yaml',
    proof: "docker compose exec -T web cat /music/song",
  },
  "empty-value": {
    files: plain,
    start: up,
    edits: project({ web: web(staged) }),
    message: /For an empty value, write (\S+)/,
    remedy: "echo $1 >>.env",
  },
  "blank-path": {
    files: { ...mounting("./live/data"), "live/data/file": "" },
    start: up,
    edits: mounting(`.\${BASE}/data`),
    message: /not set: BASE\./,
    remedy: "echo BASE=/live >>.env",
    proof: "docker compose exec -T web cat /data/file",
  },
  dollar: {
    files: { ...project({ web: web({ env_file: ".env" }) }), ".env": `PASSWORD=k7$${secret}\n` },
    message: /the value of PASSWORD in.*single quotes/,
    remedy: `sed -i "s/=\\(.*\\)/='\\1'/" .env`,
    proof: `docker compose exec -T web sh -c 'echo $PASSWORD' | grep -F 'k7$${secret}'`,
  },
  "dollar-in-file": {
    files: { ...project({ web: web({ env_file: "app.env" }) }), "app.env": `PASSWORD=k7$${secret}\n` },
    message: /a file of env_file uses a variable.*single quotes/,
    remedy: { "app.env": `PASSWORD='k7$${secret}'\n` },
  },
  quote: {
    files: { ...plain, ".env": `PASSWORD="${secret}\n` },
    message: /\.env: line \d: a value has an open quote/,
    remedy: { ".env": `PASSWORD="${secret}"\n` },
  },
  "quote-in-file": {
    files: { ...project({ web: web({ env_file: "app.env" }) }), "app.env": `PASSWORD=k7\${${secret}\n` },
    message: /app\.env: a value has an open quote/,
    remedy: { "app.env": `PASSWORD='k7\${${secret}'\n` },
  },
  "literal-tag": { ...running({ image: `${image}:1` }), message: /Write \$\{VERSION\} as the image's tag/ },
  "mounted-code": {
    ...running({ image: `${image}:1` }),
    message: /add environment: \{ VERSION: "\$\{VERSION\}" \}/,
    remedy: project({ web: web({ image: `${image}:1`, environment: { VERSION: `\${VERSION}` } }) }),
  },
  unbuilt: {
    ...backend,
    message: /give it image: the-unbuilt-case-php:\$\{VERSION\}\./,
    remedy: withPhp({ ...built("php"), image: `@name-php:\${VERSION}` }),
    proof: "docker compose exec -T php cat /code | grep new",
  },
  "built-database": {
    ...backend,
    message: /give it the label serf.versioned: "false"/,
    remedy: withPhp({ ...built("php"), labels: { "serf.versioned": "false" } }),
    proof: `docker compose exec -T php cat /code | grep old; ${up} php; [ $(serf plugin docker list | grep -c php) = 0 ]`,
  },
  profile: {
    files: project({ web: web(), worker: worker({ profiles: ["live"] }) }),
    start: "docker compose --profile live up --detach",
    edits: project({ web: web(), worker: worker({ profiles: ["live"], env_file: "worker.env" }) }),
    message: /worker would keep the old version.*worker\.env/,
    remedy: "touch worker.env",
    proof: "docker compose exec -T worker sh -c '[ $RELEASE = 2 ]'; docker rm --force @name-worker-1",
  },
  home: {
    files: mounting("~/@name"),
    message: /would get the empty.*Write the full path/,
    remedy: 'sed -i "s#~#$HOME#" compose.yaml',
  },
  "new-place": {
    files: { ...mounting("./old"), "old/file": "" },
    start: up,
    edits: mounting("./new"),
    message: /create it with "(mkdir[^"]+)"/,
    remedy: "$1",
  },
  "new-volume": {
    files: mounting("old", { volumes: { old: {} } }),
    start: up,
    edits: mounting("new", { volumes: { new: {} } }),
    message: /create it with "(docker compose run[^"]+)"/,
    // The test's image lacks `true`. Compose creates the volume all the same.
    remedy: "$1 || true",
  },
  "kept-volume": {
    ...renamed,
    message: /external: true, name: (\w+)/,
    remedy: `echo '{ services: { web: { volumes: ["data:/data"] } }, volumes: { data: { external: true, name: "$1" } } }' >compose.override.yaml`,
    proof: "docker compose exec -T web cat /data/file",
  },
  "dropped-volume": { ...renamed, message: /run "(docker rm[^"]+)"/, remedy: "$1" },
  range: {
    files: plain,
    start: startOther(""),
    message: /overlap with those of other.*free range (\S+)/,
    remedy: "sed -i -E 's/[0-9]+-[0-9]+:8000/$1:8000/' compose.yaml",
    proof: stopOther,
  },
  "project-name": {
    files: { ...plain, ".env": "VERSION=1\nCOMPOSE_PROJECT_NAME=@name-live\n" },
    start: startOther("s/[0-9]*-[0-9]*:8000/9100:8000/"),
    message: /belongs to the site in \S+other.*set COMPOSE_PROJECT_NAME to a name of its own/,
    remedy: "sed -i s/-live/-staging/ .env",
    proof: stopOther,
  },
  "copied-site": {
    files: project({ web: web() }, { name: "@name" }),
    start: startOther(""),
    message: /If both folders have the same site, run "([^"]+)"/,
    remedy: "$1",
  },
  "foreign-image": {
    files: project({ web: web({ image: `${image}:foreign-\${VERSION}` }) }),
    message: /requests of blog.*give it the label serf.service.extra: ""/,
    remedy: project({
      web: web({ image: `${image}:foreign-\${VERSION}`, labels: { ...web().labels, "serf.service.extra": "" } }),
    }),
    proof: "[ $(serf services | grep -c blog) = 0 ]",
  },
};

/** No name contains another one. */
const nameOf = (title: string) => `the-${title}-case`;
const ok = /^1 ok: web-1\nexit 0$/m;
const run = (name: string, script: string) =>
  sh(`cd ${projects}/${name}; exec </dev/null\n${script.replaceAll("@name", name)}`);

function write(name: string, files: Files): void {
  for (const [file, content] of Object.entries(files)) {
    const path = join(projects, name, file);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(
      path,
      (typeof content === "string" ? content : JSON.stringify(content))
        .replaceAll("@name", name)
        .replaceAll("@range", portRangeOf(name)),
    );
  }
}

beforeAll(async () => {
  await startEngine("--iptables=false");
  for (const tag of ["1", "2", "steady"]) await build(tag);
  await build("foreign-2", "2", "LABEL serf.service.extra=blog:8000/health");
  await sh(`mkdir -p ${projects}`);
  const names = [...Object.keys(refusals), "blank", "slow", "backend"].map(nameOf);
  const script = `serf compose-deploy ${projects}`;
  await startAgent({ event_handlers: [{ events: "run:deploy", script, start_first: names }] });
});

test.each(Object.entries(refusals))("%s: the advice of the refusal works", async (title, one) => {
  const name = nameOf(title);
  const list = () => sh(`docker ps --all --filter name=${name} --format '{{.ID}} {{.State}}'`);
  write(name, one.start ? { ".env": "VERSION=1\n", ...one.files } : one.files);
  if (one.start) await run(name, one.start);
  write(name, one.edits ?? {});
  const before = await list();
  const output = await deploy(`${name} 2`);
  expect(output).toMatch(one.message);
  expect(output).not.toContain(secret);
  expect([output.split("\n").at(-1), await list()]).toEqual(["exit 1", before]);

  if (typeof one.remedy === "string")
    await run(
      name,
      one.remedy.replace("$1", () => one.message.exec(output)![1]!),
    );
  else write(name, one.remedy);
  expect(await deploy(`${name} 2`)).toMatch(ok);
  expect(await sh(`serf services ${name}`)).toMatch(/ up .*version=2/);
  await run(name, `${one.proof ?? "true"}; docker compose down --timeout 0`);
});

test("variables that the containers have always lacked, or that no container gets, stop no deploy", async () => {
  const name = nameOf("blank");
  const services = {
    web: web({ ...staged, volumes: [`./data\${SUFFIX}:/data`] }),
    db: steady({ command: ["sh", "-c", `sleep 9999 \${FLAGS}`] }),
  };
  write(name, { ...project(services), ".env": `VERSION=1\nUNUSED=k7$${secret}\n` });
  await run(name, up);
  const output = await deploy(`${name} 2`);
  expect([output, output.includes(secret)]).toEqual([expect.stringMatching(ok), false]);
});

test("a worker whose health check needs longer fails the deploy until it gets that time", async () => {
  const name = nameOf("slow");
  const healthcheck = { test: "cat /server", interval: "8s" };
  write(name, project({ web: web(), worker: worker({ restart: "always", healthcheck }) }));
  expect(await deploy(`-health-timeout=4s ${name} 1`)).toMatch(/worker-1 has not passed.*-health-timeout.*exit 1$/s);
  expect(await deploy(`-health-timeout=30s ${name} 1`)).toMatch(ok);
});

test("a backend that breaks the service after the cutover fails the deploy, and the former version repairs it", async () => {
  const name = nameOf("backend");
  const script = `#!/bin/sh
busybox wget -qO/dev/null api:8000/health && status=200 || status=502
printf "HTTP/1.0 $status x\\r\\n\\r\\n"`;
  const labels = { "serf.service": "@name:8000/cgi-bin/api" };
  const command = ["sh", "-c", "[ $$RELEASE = 1 ] || RELEASE=fails; . /server"];
  write(name, {
    ...project({
      web: web({ labels, depends_on: ["api"], volumes: ["./api:/cgi-bin/api"] }),
      api: worker({ ...connected, command }),
    }),
    api: script,
  });
  await run(name, "chmod +x api");
  expect(await deploy(`-health-timeout=10s ${name} 1`)).toMatch(ok);
  expect(await deploy(`-health-timeout=10s ${name} 2`)).toMatch(/not healthy after.*502.*exit 1$/s);
  expect(await deploy(`-health-timeout=10s ${name} 1`)).toMatch(ok);
});
