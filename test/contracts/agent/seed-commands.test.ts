/** Seeds from the output of a command: `-retry-join exec=COMMAND`. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { loadConfig } from "../../../src/agent/config/config.ts";
import { withSeedCommands } from "../../../src/agent/discovery/seed-commands.ts";
import { type Agent, type AgentOptions, createAgent } from "../../../src/agent/index.ts";
import { createNodeHost } from "../../../src/host/node-host.ts";
import { createSerf } from "../../../src/index.ts";
import { lookUpJoinAddress } from "../../../src/memberlist/sync/join-lookup.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();

async function start(nodeName: string, options: Partial<AgentOptions> = {}): Promise<Agent> {
  const agent = await createAgent({ nodeName, bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0", ...options });
  onTestFinished(() => agent.shutdown());
  return agent;
}

const addressOf = ({ bound }: Agent) => `${bound.address}:${bound.port}`;
const hasEnded = (pid: string) => !existsSync(`/proc/${pid}`) || / Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8"));

/** Resolves to the endpoints or the problem. `seed` is the only configured one. */
async function createLookup(seed: string, timeoutMs?: number) {
  const plain = await createNodeHost({ bindAddress: "127.0.0.1", bindPort: 0 });
  const host = withSeedCommands(plain, () => [seed], timeoutMs);
  onTestFinished(() => host.close());
  return (text = seed) =>
    new Promise<string | string[]>((resolve) =>
      lookUpJoinAddress(text, { defaultPort: 1, resolver: host.resolver }, (result) =>
        resolve("problem" in result ? result.problem : result.endpoints.map((one) => `${one.address} ${one.port}`)),
      ),
    );
}

test("an agent runs its command at each attempt, and joins when it prints a member", async () => {
  const file = join(await sandbox.folder(), "seeds");
  const agent = await start("b", { retryJoin: [`exec=cat ${file}`] });
  await expect.poll(() => agent.joinStatus.state, { timeout: 10_000 }).toBe("searching");
  expect(agent.joinStatus.lastFailure).toMatch(/^exec=cat: .*exited with code 1. The agent's log has its error$/);
  writeFileSync(file, addressOf(await start("a")));
  await expect.poll(() => agent.members().length, { timeout: 10_000 }).toBe(2);
});

test("a slow command does not hold up the other seeds, and ends with the agent", async () => {
  const file = join(await sandbox.folder(), "pid");
  const agent = await start("b", {
    retryJoin: [`exec=sleep 60 & echo $! >${file}; wait`, addressOf(await start("a"))],
  });
  await expect.poll(() => agent.members().length, { timeout: 10_000 }).toBe(2);
  const pid = await waitFor(() => readFileSync(file, "utf8").trim() || false, { what: "the command" });
  await agent.shutdown();
  await waitFor(() => hasEnded(pid), { what: "the end of the command" });
});

test("a member does not run its command each second while a listed seed is down", async () => {
  const file = join(await sandbox.folder(), "runs");
  const [seed, down] = [await start("a"), await start("down")];
  await down.shutdown();
  const agent = await start("b", {
    retryJoin: [`exec=printf x >>${file}; echo ${addressOf(seed)} ${addressOf(down)}`],
  });
  await expect.poll(() => agent.members().length, { timeout: 10_000 }).toBe(2);
  await sleep(4_000);
  expect(readFileSync(file, "utf8")).toBe("x");
});

test("a client, -join and the library cannot name a command, not even the configured one", async () => {
  const folder = await sandbox.folder();
  const configured = `exec=printf x >>${folder}/runs; echo ${addressOf(await start("a"))}`;
  const agent = await start("b", { retryJoin: [configured] });
  await expect.poll(() => agent.members().length, { timeout: 10_000 }).toBe(2);
  const other = `exec=touch ${folder}/ran`;
  for (const seed of [configured, other])
    expect(await commandHere(["join", `-rpc-addr=${agent.rpcAddress}`, seed])).toMatchObject({
      code: 1,
      stdout: expect.stringContaining("only -retry-join of the agent's own configuration"),
    });
  await expect(start("c", { startJoin: [other] })).rejects.toThrow("only -retry-join");
  await expect(createSerf({ nodeName: "d", bind: "127.0.0.1:0", join: [other] })).rejects.toThrow("only -retry-join");
  const node = await createSerf({ nodeName: "d", bind: "127.0.0.1:0", join: [other, "127.0.0.1:0"] });
  onTestFinished(() => node.shutdown());
  await expect.poll(() => node.joinStatus.lastFailure).toContain("only -retry-join");
  expect([readFileSync(`${folder}/runs`, "utf8"), existsSync(`${folder}/ran`)]).toEqual(["x", false]);
});

test("a member whose name looks like a command is only a name", async () => {
  const file = join(await sandbox.folder(), "ran");
  const lookUp = await createLookup("exec=true");
  expect([await lookUp(`exec=touch ${file} #/127.0.0.1:7`), existsSync(file)]).toEqual([["127.0.0.1 7"], false]);
});

test.each([
  [
    String.raw`printf '\357\273\27710.0.0.1:1\r\n\r\n[::1]:2\t10.0.0.1:1, 10.0.0.3:3'`,
    ["10.0.0.1 1", "10.0.0.3 3", "::1 2"],
  ],
  ["echo noise >&2; echo 10.0.0.1:1", ["10.0.0.1 1"]],
])("the output of %s gives its addresses", async (command, endpoints) => {
  expect([...(await (await createLookup(`exec=${command}`))())].sort()).toEqual(endpoints);
});

test.each([
  ["true", "printed no address"],
  ["echo 10.0.0.1; echo 'token expired' >&2; exit 3", "exited with code 3. The agent's log has its error"],
  [`echo '["10.0.0.1"]'`, `printed "["10.0.0.1"]". Let it print only HOST or HOST:PORT`],
  ["echo exec=true", 'printed "exec=true"'],
  ["yes 10.0.0.12 | head -c 100000", "printed 64 KiB or more"],
])("the command %s fails an attempt, with the cause", async (command, cause) => {
  expect(await (await createLookup(`exec=${command}`))()).toContain(cause);
});

test("a command is killed at its time limit, and its output does not count", async () => {
  const lookUp = await createLookup("exec=trap '' TERM; echo 10.0.0.1; sleep 60", 500);
  expect(await lookUp()).toBe("the command did not end in 500ms");
});

test("an attempt takes 16 addresses of a long list, and the next one takes others", async () => {
  const lookUp = await createLookup("exec=seq -f 10.0.0.%g 1 250");
  const [first, second] = [await lookUp(), await lookUp()];
  expect([first.length, second.length, new Set([...first, ...second]).size > 16]).toEqual([16, 16, true]);
});

test("SERF_RETRY_JOIN keeps the commas of a command", () => {
  const read = (value: string) => loadConfig({}, "host", { SERF_RETRY_JOIN: value }).config.retryJoin;
  expect(read("a,b, exec=aws --filters Name=x,Values=y\r")).toEqual(["a", "b", "exec=aws --filters Name=x,Values=y"]);
  expect(read("exec=cut -d, x\nb")).toEqual(["exec=cut -d, x", "b"]);
});

test.each(["provider=aws tag_key=serf tag_value=seed", "provider=k8s label_selector=a/b", "region=x provider=gce"])(
  "the seed %s gets a message that names exec=, and its other settings are not shown",
  async (seed) => {
    expect(loadConfig({ retryJoin: [seed] }, "host").notices).toEqual([expect.stringContaining("'exec=COMMAND'")]);
    const agent = await start("a", { retryJoin: [seed] });
    await expect.poll(() => agent.joinStatus.lastFailure).toContain("'exec=COMMAND'");
    expect(agent.joinStatus.seeds).toEqual([expect.stringMatching(/^provider=\w+$/)]);
  },
);
