/** `serf rollback` and `serf restart` serve the code that they report, or they fail and change nothing. */

import { beforeAll, expect, test } from "vitest";
import { launch, sh, until } from "../../engines/programs.ts";
import { completed, job, web, worker } from "../comparison/case.ts";
import { build, deploy, image, projects, startAgent, startEngine, writeProject } from "../machine.ts";

const names = [
  "settings",
  "named",
  "unnamed",
  "git-named",
  "git-unnamed",
  "moved",
  "pruned",
  "by-hand",
  "worker",
  "forced",
  "job",
];
const ok = /^1 ok: web-1\nexit 0$/m;
const refusal = /the image for 1 is the one that runs now.*exit 1$/s;
const repository = `${projects}/repository`;

/** Writes the files of an image that answers with `code`. As many do, it copies `.env`, and has its version in a label. */
const writeCode = (code: string) =>
  `printf '%s\\n' 'FROM ${image}:base' 'COPY . /app' 'ENV RELEASE=${code}' 'ARG VERSION' 'LABEL version=$VERSION' >Dockerfile`;

function createSite(name: string, application: object, others: object = {}) {
  const labels = { "serf.service": `${name}:8000/health` };
  writeProject(name, { services: { web: web({ labels, ...application }), ...others } });
  const run = (script: string) => sh(`cd ${projects}/${name}; exec </dev/null\n${script}`);
  return {
    run,
    deploy: async (words: string) => expect(await deploy(`${name} ${words}`)).toMatch(ok),
    /** Resolves to the output, whose last line has the exit code. */
    serf: (command: string) => run(`code=0; serf ${command} ${name} 2>&1 || code=$?; echo "exit $code"`),
    servedCode: () => run("docker compose exec -T web cat /health"),
  };
}

/** Puts an image that answers with `code` into the registry. The machine's own tag stays as it is. */
async function publish(tag: string, code: string): Promise<void> {
  const name = `${image}:${tag}`;
  const own = await sh(`docker images --quiet ${name}`);
  if (own) await sh(`docker tag ${name} saved:image`);
  await build(tag, code);
  await sh(`docker push --quiet ${name}; docker rmi ${name}`);
  if (own) await sh(`docker tag saved:image ${name}; docker rmi saved:image`);
}

beforeAll(async () => {
  await startEngine("--iptables=false");
  await build("base");
  await sh(`git init --quiet ${repository}; cd ${repository}; git config user.name a; git config user.email a@example.com
    ${writeCode("good")}; git add .; git commit --quiet -m 1; git tag 1
    ${writeCode("bad")}; git commit --quiet --all -m 2; git tag 2`);
  const daemon = launch(`git daemon --export-all --listen=127.0.0.1 --base-path=${projects}`);
  await until("git ls-remote git://127.0.0.1/repository", /tags/, daemon);
  const script = `serf compose-deploy ${projects}`;
  await startAgent({ event_handlers: [{ events: "run:deploy", script, start_first: names }] });
});

test.each([
  ["named", { image: `built:\${VERSION}`, pull_policy: "never" }],
  ["unnamed", { image: undefined }],
])("a rollback that builds an image (%s) fails until the files are restored", async (name, naming) => {
  const site = createSite(name, { ...naming, build: { context: ".", args: ["VERSION"] } });
  await site.run(writeCode("good"));
  await site.deploy("1");
  await site.run(writeCode("bad"));
  await site.deploy("2");
  if (name === "named") await site.run("docker rmi built:1");
  expect(await site.serf("rollback")).toMatch(refusal);
  expect(await site.serf("rollback")).toMatch(refusal);
  expect(await sh(`serf services ${name}`)).toContain("version=2");

  await site.run(writeCode("good"));
  expect(await site.serf("rollback")).toMatch(/Building \S+ from the project's present files.*exit 0$/s);
  expect(await site.servedCode()).toBe("good");
});

test.each([
  ["git-named", { image: `from-git:\${VERSION}`, pull_policy: "never" }],
  ["git-unnamed", { image: undefined }],
])("a rollback builds the previous version from a git URL (%s)", async (name, naming) => {
  const site = createSite(name, { ...naming, build: `git://127.0.0.1/repository#\${VERSION}` });
  for (const version of ["1", "2"]) await site.deploy(version);
  if (name === "git-named") await site.run("docker rmi from-git:1");
  expect([await site.serf("rollback"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
});

test("a rollback with the same image restores the settings of the previous version", async () => {
  const withSetting = (RELEASE: string) =>
    createSite("settings", { image: undefined, build: ".", environment: { RELEASE } });
  await withSetting("good").run(`echo FROM ${image}:base >Dockerfile`);
  await withSetting("good").deploy("1");
  await withSetting("bad").deploy("2");
  const site = withSetting("good");
  expect(await site.serf("rollback")).toMatch(/Warning: \S+ is the image that runs now.*exit 0$/s);
  expect(await site.servedCode()).toBe("good");
});

test("a rollback uses the machine's image if its tag has moved in the registry", async () => {
  const site = createSite("moved", { image: `${image}:moved-\${VERSION}` });
  await publish("moved-1", "good");
  await publish("moved-2", "bad");
  for (const version of ["1", "2"]) await site.deploy(version);
  await publish("moved-1", "bad");
  expect([await site.serf("rollback"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
});

test("a rollback pulls a removed image, and fails while its tag names the bad image", async () => {
  const site = createSite("pruned", { image: `${image}:pruned-\${VERSION}` });
  await publish("pruned-1", "good");
  await publish("pruned-2", "bad");
  for (const version of ["1", "2"]) await site.deploy(version);
  const old = `${image}:pruned-1`;
  await sh(`docker rmi ${old}; docker tag ${image}:pruned-2 ${old}; docker push --quiet ${old}; docker rmi ${old}`);
  expect(await site.serf("rollback")).toMatch(refusal);
  expect(await site.serf("rollback")).toMatch(refusal);
  await publish("pruned-1", "good");
  expect([await site.serf("rollback"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
});

test("a restart refuses after a return by hand, and works after the deploy that it names", async () => {
  const site = createSite("by-hand", {});
  await build("1", "good");
  await build("2", "bad");
  await site.deploy("2");
  await site.run("echo VERSION=1 >.env; docker compose up --detach --wait");
  expect(await site.serf("restart")).toMatch(/image \S+:1, but a restart would start \S+:2.*exit 1$/s);
  await site.deploy("1");
  expect([await site.serf("restart"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
});

test("a restart goes on beside a worker with a version of its own", async () => {
  const site = createSite("worker", {}, { worker: worker() });
  await site.deploy("1");
  await site.run("VERSION=2 docker compose up --detach --no-deps --force-recreate worker");
  expect(await site.serf("restart")).toMatch(/Warning: worker-worker-1 runs \S+:2.*exit 0$/s);
});

test("a rollback works after a deploy with -force has applied an edit", async () => {
  const site = createSite("forced", {});
  for (const words of ["1", "2", "2 -force"]) await site.deploy(words);
  expect(await site.serf("rollback")).toMatch(/^web-1: 2 → 1\n.* as with -force.*exit 0$/s);
  expect(await site.servedCode()).toBe("good");
});

test("the restart that a failed deploy advises runs the job of the serving version", async () => {
  const site = createSite("job", { depends_on: { assets: completed } }, { assets: job("assets") });
  await build("exits");
  await site.deploy("1");
  const [advice = "false"] = /serf restart .*/.exec(await deploy("job exits")) ?? [];
  expect(await site.run(`${advice} >/dev/null; xargs <journal/assets`)).toBe("good exits good");
});
