/** `serf rollback` and `serf restart` serve the code that they report, or they fail and change nothing. */

import { tmpdir } from "node:os";
import { beforeAll, expect, test } from "vitest";
import { sh } from "../../engines/programs.ts";
import { completed, job, web, worker } from "../comparison/case.ts";
import { build, deploy, image, projects, startAgent, startEngine, writeProject } from "../machine.ts";

const names = [
  "named",
  "unnamed",
  "moved",
  "pruned",
  "old",
  "held",
  "mounted",
  "adopted",
  "by-hand",
  "worker",
  "forced",
  "job",
];
const ok = /^1 ok: web-1\nexit 0$/m;
const refusal = /run "serf deploy \S+ 1".*exit 1$/s;

/** Writes the files of an image that answers with `code`. As many do, it copies `.env`, and has its version in a variable. */
const writeCode = (code: string) =>
  `printf '%s\\n' 'FROM ${image}:base' 'COPY . /app' 'ENV RELEASE=${code}' 'ARG VERSION' 'ENV VERSION=$VERSION' >Dockerfile`;

function createSite(name: string, application: object, others: object = {}) {
  const labels = { "serf.service": `${name}:8000/health` };
  writeProject(name, { services: { web: web({ labels, ...application }), ...others } });
  const run = (script: string) => sh(`cd ${projects}/${name}; exec </dev/null\n${script}`);
  return {
    run,
    deploy: async (words: string) => expect(await deploy(`${name} ${words}`)).toMatch(ok),
    /** Resolves to the output, whose last line has the exit code. */
    serf: (command: string) => run(`code=0; serf ${command} ${name} 2>&1 || code=$?; echo "exit $code"`),
    servedCode: (composeService = "web") => run(`docker compose exec -T ${composeService} cat /health`),
  };
}

/** Puts an image that answers with `code` into the registry. The machine's own tag stays as it is. */
async function publish(tag: string, code: string, instruction = ""): Promise<void> {
  const name = `${image}:${tag}`;
  const own = await sh(`docker images --quiet ${name}`);
  if (own) await sh(`docker tag ${name} saved:image`);
  await build(tag, code, instruction);
  await sh(`docker push --quiet ${name}; docker rmi ${name}`);
  if (own) await sh(`docker tag saved:image ${name}; docker rmi saved:image`);
}

/** Runs `work` while the registry's port refuses connections. */
async function withoutRegistry<T>(work: () => Promise<T>): Promise<T> {
  await sh("ip rule add pref 1 table local; ip rule del pref 0; ip rule add pref 0 ipproto tcp dport 5000 prohibit");
  return work().finally(() => sh("ip rule del pref 0; ip rule add pref 0 table local; ip rule del pref 1"));
}

const prune = () => sh("docker image prune --all --force");

beforeAll(async () => {
  await startEngine("--iptables=false");
  await publish("base", "base");
  const script = `serf compose-deploy ${projects}`;
  await startAgent({ event_handlers: [{ events: "run:deploy", script, start_first: names }] });
});

test.each([
  ["named", { image: `built:\${VERSION}`, pull_policy: "build" }],
  ["unnamed", { image: undefined }],
])("a rollback starts the image that was built then (%s), after another build and a prune", async (name, naming) => {
  const site = createSite(name, { ...naming, build: { context: ".", args: ["VERSION"] } });
  await site.run(writeCode("good"));
  await site.deploy("1");
  await site.run(`${writeCode("bad")}; docker compose build`);
  await site.deploy("2");
  await prune();
  expect([await site.serf("rollback"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
  expect([await site.serf("restart"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
});

test("a rollback restores two images whose tags have moved, after a prune and without the registry", async () => {
  const [first, second] = ["web", "worker"].map((tag) => ({
    image: `${image}:${tag}`,
    pull_policy: "always",
    environment: ["VERSION"],
  }));
  const site = createSite("moved", first!, {
    worker: worker({ ...second, command: undefined }),
  });
  for (const [version, code] of [
    ["1", "good"],
    ["2", "bad"],
  ] as const) {
    for (const tag of ["web", "worker"]) await publish(tag, `${code}-${tag}`);
    await site.deploy(version);
  }
  await prune();
  await withoutRegistry(async () => {
    for (const command of ["rollback", "restart"]) expect(await site.serf(command)).toMatch(ok);
    expect(await deploy("moved 3")).toMatch(/set pull_policy: never.*exit 1$/s);
  });
  expect([await site.servedCode(), await site.servedCode("worker")]).toEqual(["good-web", "good-worker"]);
}, 240_000);

test("after a prune of the whole system, a rollback needs the registry, but not its tag", async () => {
  const site = createSite("pruned", { image: `${image}:pruned-\${VERSION}` });
  await publish("pruned-1", "good");
  await publish("pruned-2", "bad");
  for (const version of ["1", "2"]) await site.deploy(version);
  await publish("pruned-1", "untested");
  await sh("docker system prune --all --force");
  expect([await withoutRegistry(() => site.serf("rollback")), await site.servedCode()]).toEqual([
    expect.stringMatching(refusal),
    "bad",
  ]);
  expect([await site.serf("rollback"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
});

test("a deploy removes old images, unless another container has one", async () => {
  const site = createSite("old", { image: `${image}:old-\${VERSION}` });
  const tags = () => sh(`docker images --format '{{.Tag}}' ${image} | grep ^old- | sort | xargs`);
  for (const version of ["1", "2", "3", "4", "5"]) {
    await publish(`old-${version}`, version);
    await site.deploy(version);
    if (version === "1") await sh(`docker tag ${image}:old-1 mine; docker create --name mine mine`);
  }
  expect(await tags()).toBe("old-1 old-3 old-4 old-5");
  const countImages = () => sh("docker images --all --quiet | sort -u | wc -l");
  const before = await countImages();
  await sh("docker rm mine");
  await publish("old-5", "again");
  await site.deploy("5 -force");
  // The image that has lost its tag takes the third place.
  expect([await tags(), await countImages()]).toEqual(["old-4 old-5", before]);
  expect(await sh("docker ps --all --quiet --filter label=serf-kept=old | wc -l")).toBe("3");
}, 240_000);

test("the container that protects an image is no instance, and no part of the project", async () => {
  const site = createSite("held", { image: `${image}:held-\${VERSION}` });
  const labels = "LABEL serf.service=held:8000/health com.docker.compose.project=held com.docker.compose.service=web";
  await publish("held-1", "good", `${labels} com.docker.compose.oneoff=False com.docker.compose.config-hash=a`);
  await site.deploy("1");
  expect(await sh("serf plugin docker list; serf services held")).not.toContain("serf-kept");
  await site.run("docker compose down --remove-orphans");
  expect(await sh("docker ps --all --filter label=serf-kept=held --format '{{.State}}'")).toBe("created");
  await prune();
  expect(await withoutRegistry(() => site.serf("restart"))).toMatch(ok);
});

test("a rollback of code that is mounted over a built image changes nothing", async () => {
  const site = createSite("mounted", { image: undefined, build: ".", volumes: ["./app:/app"] });
  for (const [version, code] of [
    ["1", "good"],
    ["2", "bad"],
  ] as const) {
    await site.run(`mkdir -p app; ${writeCode(code)}`);
    await site.deploy(version);
  }
  expect([await site.serf("rollback"), await site.servedCode()]).toEqual([expect.stringMatching(refusal), "bad"]);
  await site.run("echo app >.dockerignore");
  expect([await site.serf("rollback"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
});

test("without a record, a rollback refuses, a restart works, and a deploy adopts what runs", async () => {
  const site = createSite("adopted", { image: undefined, build: "." });
  const forget = () => sh(`rm ${tmpdir()}/data/images/adopted`);
  await site.run(writeCode("good"));
  for (const version of ["1", "2"]) await site.deploy(version);
  await forget();
  expect(await site.serf("rollback")).toMatch(refusal);
  await site.run(writeCode("bad"));
  expect([await site.serf("restart"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
  await forget();
  await site.deploy("3");
  await prune();
  expect([await site.serf("rollback"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
});

test("a restart refuses after a return by hand, and works after the deploy that it names", async () => {
  const site = createSite("by-hand", {});
  await build("1", "good");
  await build("2", "bad");
  await site.deploy("2");
  await site.run("echo VERSION=1 >.env; docker compose up --detach --wait");
  expect(await site.serf("restart")).toMatch(/has another image.*"serf deploy -force".*exit 1$/s);
  await site.deploy("1");
  expect([await site.serf("restart"), await site.servedCode()]).toEqual([expect.stringMatching(ok), "good"]);
});

test("a restart refuses if only the worker has another image", async () => {
  const site = createSite("worker", {}, { worker: worker() });
  await site.deploy("1");
  await site.run("VERSION=2 docker compose up --detach --no-deps --force-recreate worker");
  expect(await site.serf("restart")).toMatch(/worker-worker-1 has another image.*exit 1$/s);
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
