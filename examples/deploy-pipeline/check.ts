/**
 * Checks what the README says: starts the four nodes, deploys by event and by chat, and sends hostile payloads. With `--all` it does so a second time, in network namespaces in place of containers.
 */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { eventually, requireHosts } from "../shared/hosts.ts";
import { namespacePrograms, openEngineOrHosts } from "./machines.ts";
import { Pipeline, roles } from "./pipeline.ts";

const hello = "git://git/hello.git";
if (process.argv.includes("--all")) await requireHosts(...namespacePrograms);
const engine = await openEngineOrHosts();
let pipeline = await Pipeline.create(engine);
for (const signal of ["SIGINT", "SIGTERM"] as const)
  process.once(signal, () => void pipeline.close().finally(() => process.exit(1)));

await check();
if (engine !== undefined && process.argv.includes("--all")) {
  pipeline = await Pipeline.create();
  await check();
}

async function check(): Promise<void> {
  try {
    await pipeline.start();
    report(`four nodes from their user-data: ${pipeline.machines.title}`);
    await checksRoles();
    await deploys();
    await refusesHostility();
    await guardsTheStore();
    await disablesAndDeletes();
    await monitors();
  } catch (error) {
    console.error(await pipeline.lastLines());
    throw error;
  } finally {
    await pipeline.close();
  }
}

async function checksRoles(): Promise<void> {
  await pipeline.serf("event", "role-check");
  for (const role of roles)
    await eventually(`${role} to log its role`, async () =>
      (await pipeline.log(role)).includes(`${role} role is ${role}`),
    );
  report("role-check: each node logs its role");
}

async function deploys(): Promise<void> {
  await pipeline.serf("event", `compile|${hello}`);
  await serves("/hello/", "Hello from version 1");
  report("compile|git-url: built, pushed, pulled and served");

  await pipeline.commit("hello", { "index.html": "Hello from version 2\n" });
  await pipeline.curl("--data-raw", `deploy hello ${hello}`, "http://chat/say");
  await serves("/hello/", "Hello from version 2");
  await eventually("the chat to get the news", async () => {
    const messages = await readChat();
    assert.ok(messages.includes("bot: on it: hello"));
    assert.ok(messages.some((line) => /^serf: event serving: hello\|sha256:[0-9a-f]{64}$/.test(line)));
  });
  const post = ["--request", "POST", "--cacert", `${pipeline.folder}/cert.pem`];
  assert.equal(await statusOf(...post, "https://master:7380/event/compile"), "401");
  await assert.rejects(statusOf(...post, "http://master:7380/event/compile"));
  report('a chat message sends compile "name|git-url", and the next version replaces the first');
}

/** Each payload would create a file if it ever reached a shell, a path or an option. */
async function refusesHostility(): Promise<void> {
  const mark = `${pipeline.folder}/broken-in`;
  const touch = ["touch$", `{IFS}${mark}`].join("");
  const payloads = [
    `hello; touch ${mark}|${hello}`,
    `$(touch ${mark})|${hello}`,
    `\`touch ${mark}\`|${hello}`,
    `../../../etc/cron.d/x|${hello}`,
    `-x|${hello}`,
    `hello-|${hello}`,
    `hello|${hello}; touch ${mark}`,
    `hello|${hello}$(${touch})`,
    `hello|--upload-pack=${touch}`,
    `hello|ext::sh -c touch% ${mark}`,
    "hello|file:///etc",
    `hello|ssh://-oProxyCommand=${touch}/x`,
    `hello\n|${hello}`,
    "",
  ];
  const { readCompile } = await import(new URL("handlers/pipeline.mjs", import.meta.url).href);
  for (const payload of payloads) assert.throws(() => readCompile("compile", payload), /^Error: not (a name|the URL)/);

  const before = await readChat();
  const sent = [
    ["compile", `$(touch ${mark})|${hello}`],
    ["compile", `hello|--upload-pack=${touch}`],
    [`compile|$(touch ${mark})`],
    ["pushed", "hello|--help"],
    ["delete-container", "../.."],
  ];
  await Promise.all(sent.map((words) => pipeline.serf("event", "-coalesce=false", ...words)));
  await eventually("all of them to be refused", async () => {
    const news = (await readChat()).slice(before.length);
    const refused = news.filter((line) => /^serf: event [\w-]+-failed: not (a name|a digest|the URL)/.test(line));
    assert.equal(refused.length, sent.length, news.join("\n"));
  });
  assert.equal(existsSync(mark), false);
  await serves("/hello/", "Hello from version 2");
  report(`${payloads.length + sent.length} hostile payloads: all refused, nothing run`);
}

/** Only who has the token reads or writes images, and an image that was never pushed is not served. */
async function guardsTheStore(): Promise<void> {
  const catalog = "http://store:5000/v2/_catalog";
  assert.equal(await statusOf("--user", "serf:guessed", catalog), "401");
  if (pipeline.machines.hasEngine)
    assert.equal(
      await pipeline.curl("--user", `serf:${pipeline.registryToken}`, catalog),
      '{"repositories":["hello"]}',
    );
  await pipeline.serf("event", "-coalesce=false", "pushed", `hello|sha256:${"0".repeat(64)}`);
  await eventually("the false image to be refused", async () =>
    (await readChat()).some((line) => line.startsWith("serf: event pushed-failed: Command failed: podman pull")),
  );
  await serves("/hello/", "Hello from version 2");
  report("the store wants its token, and an image that it does not have is not served");
}

async function disablesAndDeletes(): Promise<void> {
  await pipeline.serf("event", "disable-container", "hello");
  await serves("/hello/", '{"error":"the application is disabled"}');
  await pipeline.serf("event", "delete-container", "hello");
  await serves("/hello/", '{"error":"there is no such application"}');
  if (pipeline.machines.hasEngine)
    await eventually("its containers and images to be removed", async () => {
      assert.equal(await pipeline.machines.run("serve", "podman", "ps", "--all", "--quiet"), "");
      assert.equal(await pipeline.machines.run("serve", "podman", "images", "--quiet"), "");
    });
  report("disable-container, delete-container");
}

async function monitors(): Promise<void> {
  const monitor = `serf monitor -log-level=debug >$LOGS/monitor &
    until grep -q "user-event: deleted" $LOGS/monitor; do sleep 0.2; done; kill $!; cat $LOGS/monitor`;
  const lines = await pipeline.machines.run("master", "sh", "-c", monitor);
  for (const event of ["role-check", "compile", "pushed", "serving", "disabled", "deleted"])
    assert.match(lines, new RegExp(`agent: Received event: user-event: ${event}\\n`));
  report("serf monitor shows every event");
}

function serves(path: string, text: string): Promise<void> {
  return pipeline.until("chat", 'test "$(curl --silent "$1")" = "$2"', `http://serve${path}`, text);
}

async function readChat(): Promise<readonly string[]> {
  return (await pipeline.curl("http://chat/messages")).trim().split("\n");
}

function statusOf(...words: readonly string[]): Promise<string> {
  return pipeline.curl("--output", "/dev/null", "--write-out", "%{http_code}", ...words);
}

function report(text: string): void {
  console.log(`${(performance.now() / 1000).toFixed(0).padStart(3)} s  ${text}`);
}
