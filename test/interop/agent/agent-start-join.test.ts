/** How the joins of `serf agent` affect its signals, its report to systemd and its exit code. */

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { open, rm, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { loopback } from "../../support/network/loopback.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();
const web = { kind: "ours", name: "web" } as const;

/** Returns the address of a server that never answers. */
async function startSeed(accept: (socket: Socket) => void): Promise<string> {
  const server = createServer((socket) => accept(socket.on("error", () => {}).resume())).listen(0, loopback);
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return `${loopback}:${(server.address() as AddressInfo).port}`;
}

function logged(agent: Agent, text: string) {
  return waitFor(() => agent.log.includes(text), { what: text, witnesses: [agent] });
}

test("SIGTERM ends an agent at once while its -join waits for an answer", async () => {
  const seed = await startSeed(() => agent.process.signal("SIGTERM"));
  const agent: Agent = await sandbox.launchAgent({ ...web, profile: "wan", args: [`-join=${seed}`] });
  expect(await agent.process.exited).toBe("SIGTERM");
});

async function terminateDuringStart(...args: string[]): Promise<Agent> {
  const path = join(await sandbox.folder(), "tags");
  execFileSync("mkfifo", [path]);
  const agent = await sandbox.launchAgent({ ...web, args: [`-tags-file=${path}`, ...args] });
  // The pipe opens when the agent reads its tags, and holds up the start until it is closed.
  const pipe = await open(path, "w");
  await rm(path);
  agent.process.signal("SIGTERM");
  await pipe.writeFile("{}");
  await pipe.close();
  return agent;
}

test("an agent with -join ends if SIGTERM arrives during its start", async () => {
  const agent = await terminateDuringStart(`-join=${await startSeed(() => {})}`);
  expect(await agent.process.exited).toBe("SIGTERM");
});

test("an agent without -join shuts down in order if SIGTERM arrives during its start", async () => {
  const agent = await terminateDuringStart();
  expect(await agent.process.exited).toBe(1);
  expect(agent.log).toContain("==> Caught signal: terminated");
});

test("an agent joins without replay unless -replay is given", async () => {
  const seed = await sandbox.startAgent({ kind: "ours", name: "seed" });
  const agent = await sandbox.startAgent({ ...web, profile: "wan", join: [seed] });
  await logged(agent, "agent: joined:");
  expect(agent.log).toContain(`agent: joining: [${seed.address}] replay: false\n`);
});

test("an agent whose -join fails does not report its start to systemd", async () => {
  const seed = await startSeed((socket) => socket.destroy());
  // PATH has no systemd-notify, so an attempt to report would be logged.
  const folder = await sandbox.folder();
  const env = { PATH: folder, NOTIFY_SOCKET: join(folder, "socket") };
  const agent = await sandbox.launchAgent({ ...web, args: [`-join=${seed}`, "-log-format=json"], env });
  expect(await agent.process.exited).toBe(1);
  expect(agent.log).toContain("Failed to join");
  expect(agent.log).not.toContain("systemd");
});

test("an agent exits with code 1 when a reloaded retry_join has used up its attempts", async () => {
  const seed = await startSeed((socket) => socket.destroy());
  const path = join(await sandbox.folder(), "serf.json");
  await writeFile(path, "{}");
  const args = [`-config-file=${path}`, "-retry-max=1", "-retry-interval=1s"];
  const agent = await sandbox.startAgent({ ...web, args });
  await writeFile(path, JSON.stringify({ retry_join: [seed] }));
  agent.process.signal("SIGHUP");
  expect(await agent.process.exited).toBe(1);
  expect(agent.log).toContain("maximum retry join attempts made, exiting");
});
