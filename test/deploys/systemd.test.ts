/** The service of docs/guides/LIBRARY.md, from the packed package, in a copy of this system that systemd runs. */

import { readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { afterAll, beforeAll, expect, test } from "vitest";
import { sh } from "../engines/programs.ts";
import { SpareSystem } from "../support/system/spare-system.ts";
import { waitFor } from "../support/wait-for.ts";

const count = Number(process.env["DEPLOYS"]);
const guide = readFileSync("docs/guides/LIBRARY.md", "utf8").split("## Deploy it through the agent")[1]!;
const inGuide = (language: string) => new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, "ms").exec(guide)![1]!;
const key = Buffer.alloc(32, 7).toString("base64");

/** Each instance always has calls and half-answered requests under way. */
const server = inGuide("js")
  .replace('response.end("Hello\\n")', 'response.write("Hel", () => setTimeout(() => response.end("lo\\n"), 200))')
  .replace(/`Hello, .*`/, "new Promise((resolve) => setTimeout(resolve, 200, $&))");
const versions = {
  1: server,
  2: server,
  exits: 'throw new Error("no database")',
  fails: server.replace('check: { http: "/" }', "check: () => false"),
};

const load = `import { createSerf } from "serf-ts";
const node = await createSerf({ agent: true, memberlist: { keys: [Buffer.from("${key}", "base64")] } });
const api = node.service("api");
await api.ready();
const ways = {
  call: () => api.call("greet", "Ada").then(String),
  fetch: () => api.fetch("/").then((response) => response.text()),
  ...(process.argv[2] && { haproxy: () => fetch("http://127.0.0.1:8080").then((response) => response.text()) }),
};
const [sent, failures] = [[], []];
const timer = setInterval(() => {
  for (const [way, send] of Object.entries(ways))
    sent.push(send().catch(String).then((text) => /^Hello(, Ada|\\n)$/.test(text) || failures.push(way + ": " + text)));
}, 50);
process.once("SIGTERM", async () => {
  clearInterval(timer);
  await Promise.all(sent);
  console.log(JSON.stringify({ sent: sent.length, failures }));
  await node.leave();
});
console.log("ready");`;

let system: SpareSystem;

function run(script: string): string {
  const { status, output } = system.run(`set -e\n${script}`);
  expect(status, output).toBe(0);
  return output.trim();
}

const until = (script: string) => waitFor(() => run(script), { what: script, deadlineMs: 30_000, intervalMs: 300 });

/** Runs `work` under load, and expects that nothing has failed. */
async function underLoad(flag: string, work: () => Promise<void>): Promise<void> {
  const client = system.launch(`echo $$ >/run/load.pid; exec node /srv/api/load.mjs ${flag}`);
  await waitFor(() => client.stdout.includes("ready"), { what: "the load", witnesses: [client] });
  await work();
  run("kill $(cat /run/load.pid)");
  await waitFor(() => client.exit !== undefined, { what: "the end of the load", witnesses: [client] });
  const { failures, sent } = JSON.parse(client.stdout.split("\n")[1]!);
  console.log(`${failures.length} of ${sent} calls and requests failed`);
  expect([failures, sent > 20]).toEqual([[], true]);
}

beforeAll(async () => {
  // The copy starts none of this system's services.
  const layer = `${tmpdir()}/system`;
  const installed = "/srv/api/node_modules/serf-ts";
  await sh(`mkdir -p ${layer}{,-top}; mount -t tmpfs -o mode=755 tmpfs ${layer}; mount -t tmpfs -o mode=755 tmpfs ${layer}-top
    mkdir -p ${layer}/{etc/systemd,var/lib,usr/bin,${installed},srv/api/releases/{${Object.keys(versions)}}} ${layer}-top/etc/systemd/system
    npm pack --silent --ignore-scripts --offline --pack-destination=${tmpdir()} >/dev/null
    tar -xf ${tmpdir()}/serf-ts-*.tgz --strip-components=1 -C ${layer}${installed}
    cp deploy/systemd/serf-ts.service ${layer}-top/etc/systemd/system
    install -D -m 0644 -t ${layer}-top/etc/serf deploy/debian/10-package.json
    cd ${layer}
    for hidden in etc/{systemd/system,serf,fstab,init.d,rc.local,rc{2,3,4,5}.d} var/lib/serf; do mknod $hidden c 0 0; done
    cp ${process.execPath} usr/bin/node
    ln -s ${installed}/dist/serf.cjs usr/bin/serf
    openssl rand -hex 16 >etc/machine-id`);
  for (const [name, code] of Object.entries(versions))
    writeFileSync(`${layer}/srv/api/releases/${name}/server.mjs`, code);
  writeFileSync(`${layer}/srv/api/load.mjs`, load);
  system = await SpareSystem.start({ lower: `${layer}-top:${layer}:/`, boots: true });
  run(`id serf || useradd --system serf
    ip link add eth0 up type bridge; ip address add 10.0.0.1/24 dev eth0
    echo "127.0.0.1 localhost $(hostname)" >/etc/hosts
    echo '{"node_name": "web-1", "encrypt_key": "${key}"}' >/etc/serf/serf.json
    systemctl enable --now serf-ts`);
  run(inGuide("sh").replace("=KEY", `=${key}`));
  expect(run("serf deploy -node web-1 api 1")).toMatch(/^1 ok: web-1$/m);
});

afterAll(() => system?.close());

function deploy(version: string): void {
  const failure = { exits: /has no new instance/, fails: /the check returned false/ }[version];
  const { output, status } = system.run(`serf deploy ${failure ? "-health-timeout=3s" : ""} api ${version}`);
  expect([status, output]).toEqual([failure ? 1 : 0, expect.stringMatching(failure ?? /^1 ok: web-1$/m)]);
}

test(
  `${count} deploys of a program fail no call and no request, although some versions are broken`,
  () =>
    underLoad("haproxy", async () => {
      let serving = "1";
      for (let number = 0; number < count; number++) {
        const broken = { 1: "fails", 6: "exits" }[number % 10];
        if (!broken) serving = serving === "1" ? "2" : "1";
        deploy(broken ?? serving);
        const shown = run("serf services api | grep -o 'version=.*'; readlink /srv/api/running/*");
        expect(shown).toBe(`version=${serving}\n../releases/${serving}`);
        await new Promise(setImmediate);
      }
    }),
  60_000 * count,
);

test("serf restart and serf rollback replace the program, and fail no request", () =>
  underLoad("haproxy", async () => {
    for (const version of ["1", "2"]) run(`serf deploy api ${version}`);
    const before = run("ls /srv/api/running");
    expect(run("serf restart api >/dev/null 2>&1; ls /srv/api/running")).not.toContain(before);
    expect(run("serf rollback api; readlink /srv/api/running/*")).toMatch(/\n\.\.\/releases\/1$/m);
  }));

test("a restart and a crash of the agent cost no call", () =>
  underLoad("", async () => {
    run("systemctl restart serf; systemctl kill --kill-whom=main --signal=KILL serf; sleep 1");
    await until("serf services api | grep ' up '");
  }));

test("a program that crashes returns, and leaves nothing for the doctor", async () => {
  run("systemctl kill --signal=KILL 'api@*'; sleep 1");
  await until("serf services api | grep ' up '");
  await until(`[ "$(serf members | grep -c .)" = 2 ] && serf doctor`);
});
