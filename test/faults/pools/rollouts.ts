/** Runs of `serf run` on two backends. A deploy restarts the web server, which cuts its connections. */

import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import type { RunningProcess } from "../../support/system/processes.ts";
import { waitFor } from "../../support/wait-for.ts";
import type { Backend } from "./site.ts";
import { allAgree, backInPools, draw, type Operation, patience, plan, type Stage } from "./stage.ts";

interface Rollout {
  readonly targets: readonly [Backend, Backend];
  /** Starts `serf run` on the first target, or on another. */
  start(words: string, from?: Backend): RunningProcess;
  /** The flags of a deploy to both. */
  readonly deploy: string;
}

export const rollouts: Readonly<Record<string, Operation>> = {
  "good deploy": (stage) =>
    onTwo(stage, [], async ({ deploy, start, targets: [{ agent }] }) => {
      const words = `deploy ${deploy.replace("-service=web", "-force")} web good`.split(" ");
      // A release without instances has no `serf deploy`.
      await expectEnd(stage.blog.clients ? agent.startCommand(...words) : start(`${deploy} deploy good`), 0, /^2 ok/m);
    }),
  "bad deploy": (stage) =>
    onTwo(stage, [], async ({ deploy, start }) => {
      const bad = start(`${deploy} deploy bad`);
      const [, fallen] = await expectEnd(bad, 1, /^1 failed: (\S+) \(down again.*\n1 skipped/m);
      await expectEnd(start(`${deploy.replace(/-node=\S+/, `-node=${fallen}`)} deploy good`), 0, /^1 ok/m);
    }),
  "two operators": (stage) =>
    onTwo(stage, [], async ({ deploy, start, targets }) => {
      const first = start(`${deploy} deploy good`);
      const id = await untilDraining(first, targets);
      await expectEnd(start(`${deploy} deploy bad`, targets[1]), 1, new RegExp(`refused: .* run ${id}`));
      await expectEnd(start(`${deploy} -cancel=${id}`, targets[1]), 0, /^2 skipped/m);
      await expectEnd(first, 1, /cancelled by/);
    }),
  "lost caller": (stage) =>
    onTwo(stage, [], async ({ deploy, start, targets }) => {
      const lost = start(`${deploy} deploy good`);
      const id = await untilDraining(lost, targets);
      const hasStarted = async () =>
        (await targets[0].agent.serf("run", "-list")).match(`${id} .* 1 (running|checking|ok)`) !== null;
      await waitFor(hasStarted, { what: "the first script", ...patience });
      await lost.kill();
      const isDone = () => expectEnd(start(`${deploy} -result=${id}`), 1, /^1 ok/m);
      await waitFor(isDone, { what: "the result without its caller", ...patience, intervalMs: 3_000 });
      await expectEnd(start(`${deploy} -dry-run deploy`), 0, /^2 would run/m);
    }),
  "rolling restart": (stage) =>
    onTwo(stage, ["absence"], async ({ deploy, start, targets }) => {
      const run = start(`${deploy.replace(/-drain=\S+/, "-wait-restart")} restart`);
      // As systemd would. The caller's own member is last.
      for (const { agent } of targets.toReversed()) {
        const wish = agent.server.outside("restart");
        await waitFor(() => existsSync(wish), { what: `the script on ${agent.name}`, witnesses: [run], ...patience });
        rmSync(wish);
        await agent.restart();
      }
      await expectEnd(run, 0, /^2 ok/m);
    }),
};

/** Only the balancers' answers keep this deploy from cutting requests. The removal of a backend would not wait for them. */
export const deployUnderLongRequests: Operation = (stage) =>
  onTwo(stage, ["size"], async ({ deploy, start, targets }) => {
    const sinceMs = Date.now();
    stage.clients.sendLongRequests();
    await expectEnd(start(`${deploy} -drain-timeout=2m deploy good`), 0, /^2 ok/m);
    const long = stage.clients.requests.filter(({ beganMs, path }) => path === "/long" && beganMs >= sinceMs);
    for (const { agent } of targets)
      assert(
        long.some(({ backend }) => backend === agent.name),
        `no long request has reached ${agent.name}`,
      );
  });

export const deployBehindStuckBalancer: Operation = (stage) =>
  onTwo(stage, ["agent lb"], async ({ deploy, start }) => {
    const mend = stage.site.breakNginx();
    await expectEnd(
      start(`${deploy} deploy bad`),
      1,
      /nginx on lb (still routes to|has stopped answering).*old configuration/,
    ).finally(mend);
  });

/** One of the two serves at all times. A balancer that cannot hear or write would not follow a drain. */
function onTwo(stage: Stage, claims: readonly string[], act: (rollout: Rollout) => Promise<unknown>) {
  const { builds, claimed, site } = stage;
  const free = [...site.backends].filter(
    ({ agent }) => agent.build === builds.current && !claimed.includes(`agent ${agent.name}`),
  );
  const first = draw(stage, free);
  const second = draw(
    stage,
    free.filter((one) => one !== first),
  );
  if (first === undefined || second === undefined) return undefined;
  const targets = [first, second] as const;
  const names = targets.map(({ agent }) => agent.name);
  const own = names.flatMap((name) => [`agent ${name}`, `out ${name}`]);
  return plan(stage, names.join(" "), [...claims, ...own, "wall", "disk lb"], async () => {
    await allAgree(stage);
    const [key] = await Promise.all(targets.map((target) => site.allowRuns(target)));
    await first.agent.serf("wait", "-joined", "-service=web", `-name=${names.join("|")}`, "-members=2");
    // The margin is for a balancer whose agent restarts just then.
    const deploy = `-sign=${key} -node=${names.join("|")} -service=web -batch=1 -drain=${site.downloadSeconds + 8}s -wait-healthy`;
    await act({ targets, deploy, start: (words, from = first) => from.agent.startCommand("run", ...words.split(" ")) });
    for (const target of targets) await backInPools(stage, target);
  });
}

async function expectEnd(run: RunningProcess, code: number, output: RegExp): Promise<RegExpExecArray> {
  const [exit, found] = [await run.exited, output.exec(run.stdout)];
  assert(exit === code && found !== null, `expected ${code} and ${output}\n${run.describe()}`);
  return found;
}

/** Resolves to the ID of the run. */
async function untilDraining(run: RunningProcess, [{ agent }]: Rollout["targets"]): Promise<string> {
  const isDraining = async () => (await agent.serf("members")).includes("serf run -drain");
  await waitFor(isDraining, { what: "a drain", witnesses: [run], ...patience });
  return /^Run (\w+)/.exec(run.stdout)![1]!;
}
