/**
 * Types the commands of the README one after another, and compares their output with the page, while a client sends one
 * request after another. With `--all` also those of the section about Compose.
 */

import assert from "node:assert/strict";
import { rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../shared/hosts.ts";
import { requirePrograms, skip } from "../shared/programs.ts";
import { type Machine, openMachine } from "./machine.ts";
import { readSteps, Session, type Step } from "./session.ts";

const patienceMs = 150_000;
const lateReloadMs = 2_000;
const withCompose = process.argv.includes("--all");

if (withCompose) requirePrograms("docker-compose");
const machine = await openMachine();
if (withCompose && !machine.hasRegistry) {
  await machine.close();
  skip("The section about Compose needs Docker or Podman. Leave out --all.");
}
const session = new Session(machine);
for (const signal of ["SIGINT", "SIGTERM"] as const)
  process.once(signal, () => void close().then(() => process.exit(1)));

try {
  console.log(`containers: ${machine.title}`);
  const steps = readSteps(machine);
  const end = steps.findIndex(({ section }) => section === "Clean up");
  let load: Load | undefined;
  for (const step of steps.slice(0, end)) {
    await load?.announce(step.command);
    if (step.command === "docker stop appserver3" && machine.hasRegistry) await followWithLateReload(step);
    else await follow(step, session);
    if (step.command.endsWith('/hello"')) load ??= await startLoad(machine);
  }
  const statuses = await load?.end();
  console.log(`meanwhile, requests by HTTP status: ${JSON.stringify(statuses)}`);
  assert.deepEqual(Object.keys(statuses ?? {}), ["200"]);
  await session.type("docker stop dnsserver");
  if (machine.hasRegistry) assert.match(await session.type("docker logs dnsserver"), /requesting graceful leave/);
  if (withCompose) for (const step of steps.slice(end)) await follow(step, session);
} finally {
  await close();
}

async function close(): Promise<void> {
  // On the machine's own Docker, a check that failed may leave these.
  if (withCompose) await session.type("docker-compose down").catch(() => undefined);
  await machine.close();
}

/** Repeats a command that only looks until it shows what the README says: changes take a moment. */
async function follow({ command, shown }: Step, session: Session): Promise<void> {
  const startedMs = performance.now();
  if (shown === "") await session.type(command);
  else
    await eventually(
      `the output of ${command}`,
      async () => assert.match(comparable(command, await session.type(command)), toPattern(comparable(command, shown))),
      patienceMs,
    );
  console.log(`${((performance.now() - startedMs) / 1000).toFixed(1).padStart(5)} s  ${command}`);
}

/** On a busy machine, nginx can still list a container that is gone. Its workers go on while their master is stopped. */
async function followWithLateReload(step: Step): Promise<void> {
  const signalMaster = (signal: string) =>
    session.type(`docker exec frontserver1 sh -c 'kill -${signal} $(cat /srv/nginx.pid)'`);
  await signalMaster("STOP");
  await follow(step, session);
  await sleep(lateReloadMs);
  await signalMaster("CONT");
}

/** Of tables, only the names of the page's images and containers, because all else differs each time, like addresses. */
function comparable(command: string, output: string): string {
  if (/^[\d.]+$/.test(output)) return "an address";
  if (!/^docker (ps|images)$/.test(command)) return output.trim();
  const rows = output.replaceAll(":latest", "").split("\n");
  const pattern = machine.hasRegistry ? /\S*server\S*|\bregistry\b/g : /\S*server\S*/g;
  const names = rows.map((row) => [...new Set(row.match(pattern))].sort().join(" "));
  return [...new Set(names)].sort().join("\n").trim();
}

/** An ellipsis stands for any word. */
function toPattern(shown: string): RegExp {
  const parts = shown.split("…").map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"));
  return new RegExp(`^${parts.join("\\S+")}$`);
}

interface Load {
  /** Sets the command that a failed request is reported with. */
  announce(command: string): Promise<void>;
  /** Resolves with the number of answers by HTTP status; 000 is no answer. */
  end(): Promise<Readonly<Record<string, number>>>;
}

async function startLoad(machine: Machine): Promise<Load> {
  const flag = join(tmpdir(), `elastic-web-${process.pid}`);
  await writeFile(flag, "");
  const request = `curl -fs -o /dev/null -w '%{http_code}' --max-time 10 http://localhost/hello ||
    printf ', exit code %s of curl, begun during: %s' $? "$command"`;
  const loop = `while command=$(cat ${flag} 2>/dev/null); do ${request}; echo; sleep 0.02; done`;
  const done = machine.run("bash", "-c", loop);
  return {
    announce: (command) => writeFile(flag, command),
    async end() {
      await rm(flag);
      const statuses: Record<string, number> = {};
      for (const status of (await done).trim().split("\n")) statuses[status] = (statuses[status] ?? 0) + 1;
      return statuses;
    },
  };
}
