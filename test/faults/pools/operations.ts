/** What operators and accidents do to a site. */

import { sleep, waitFor } from "../../support/wait-for.ts";
import { rollouts } from "./rollouts.ts";
import type { AgentService } from "./service.ts";
import { type Backend, newKey } from "./site.ts";
import { allAgree, backInPools, draw, type Operation, type Plan, patience, pause, plan, type Stage } from "./stage.ts";

const backendsMax = 5;
const backendsMin = 3;

export const operations: Readonly<Record<string, Operation>> = {
  "power loss": (stage) =>
    takeOut(stage, ["absence"], async (backend) => {
      const { agent } = backend;
      const beganMs = Date.now();
      await agent.server.losePower();
      stage.breakages.push({ backend: agent.name, beganMs, doneMs: Date.now() });
      await pause(stage, 5, 25);
      await agent.server.powerOn();
      backend.program = await agent.server.startBackend(stage.site.downloadSeconds);
      await agent.start();
    }),
  "blocked gossip": (stage) =>
    plan(stage, "lb", ["wall", "absence"], async () => {
      const unblock = await stage.site.balancer.server.block("7946");
      await pause(stage, 30, 50);
      await unblock();
      await allAgree(stage);
    }),
  "restart of backends": (stage) => restart(stage, stage.site.agents.slice(1)),
  "restart of the seed": (stage) => restart(stage, [stage.site.balancer]),
  "restart of all": (stage) => restart(stage, stage.site.agents),
  maintenance: (stage) =>
    takeOut(stage, [], async ({ agent }) => {
      await agent.serf("wait", "-joined");
      await agent.serf("maint", "-enable");
      await pause(stage, 1, 15);
      await agent.serf("maint", "-disable");
    }),
  "failed check": (stage) =>
    takeOut(stage, [], async ({ program }) => {
      program.signal("SIGUSR2");
      // The next check comes within 5 seconds.
      await sleep(7_000);
    }),
  "key rotation": (stage) =>
    stage.claimed.includes("absence")
      ? undefined
      : plan(stage, "all", ["keys"], async () => {
          const { site } = stage;
          const [before, key] = [site.key, newKey()];
          await allAgree(stage);
          for (const step of [`-install=${key}`, `-use=${key}`, `-remove=${before}`])
            await site.balancer.serf("keys", step);
          site.key = key;
        }),
  reload: (stage) => {
    const isFree = ({ name }: AgentService) =>
      [`agent ${name}`, `disk ${name}`].every((claim) => !stage.claimed.includes(claim));
    const agent = draw(stage, stage.site.agents.filter(isFree));
    const tags = { version: `${stage.random.below(1_000)}` };
    return (
      agent &&
      plan(stage, agent.name, [`agent ${agent.name}`], () =>
        Promise.resolve(agent.reload({ tags })).then(() => sleep(1_000)),
      )
    );
  },
  "new backend": (stage) =>
    stage.site.backends.size >= backendsMax
      ? undefined
      : plan(stage, "", ["size", "absence"], async () => {
          const { builds, random, site } = stage;
          const backend = await site.startBackend(random.below(2) === 0 ? builds.former : builds.current);
          await backInPools(stage, backend);
          site.backends.add(backend);
        }),
  "removed backend": (stage) =>
    stage.site.backends.size <= backendsMin
      ? undefined
      : takeOut(stage, ["size", "absence"], async (backend) => {
          const { agent, program } = backend;
          const quietMs = (stage.site.downloadSeconds + 2) * 1_000;
          await agent.serf("wait", "-joined");
          await agent.serf("maint", "-enable");
          await sleep(quietMs);
          const isIdle = () => stage.clients.routesTo(agent.name, Date.now() - quietMs).size === 0;
          await waitFor(isIdle, { what: `${agent.name} to get no requests`, ...patience });
          stage.site.backends.delete(backend);
          await agent.stop();
          await program.kill();
        }),
  upgrade: (stage) => {
    const { builds, site } = stage;
    const upgrade = (agent: AgentService) => {
      agent.build = builds.current;
      return agent.restart();
    };
    if (site.balancer.build !== builds.current)
      return plan(stage, "lb", ["agent lb", "absence"], () => upgrade(site.balancer).then(() => allAgree(stage)));
    return takeOut(
      stage,
      ["absence"],
      ({ agent }) => upgrade(agent),
      ({ agent }) => agent.build !== builds.current,
    );
  },
  "full disk": (stage) => {
    const agent = draw(stage, [stage.site.balancer, ...stage.site.agents]);
    // The balancer's agent may restart meanwhile. Other operations write to the disk of a backend.
    const claim = agent === stage.site.balancer ? "disk lb" : `agent ${agent?.name}`;
    return (
      agent &&
      plan(stage, agent.name, [claim, "absence"], async () => {
        const free = agent.server.fillDisk();
        await pause(stage, 10, 25);
        free();
      })
    );
  },
  ...rollouts,
};

/** A balancer that cannot hear or write would not follow. */
export const replaceInstances: Operation = (stage) => {
  const { blog, builds, claimed, random, site } = stage;
  const isFree = ({ agent }: Backend) => agent.build === builds.current && !claimed.includes(`agent ${agent.name}`);
  const backend = blog.clients && draw(stage, [...site.backends].filter(isFree));
  if (backend === undefined) return undefined;
  const { name } = backend.agent;
  return plan(stage, name, [`agent ${name}`, "wall", "disk lb"], () => blog.replace(backend, 1 + random.below(3)));
};

export const stickyClients: Operation = (stage) =>
  plan(stage, "lb", ["agent lb", "disk lb"], () => stage.site.makeSticky());

/** Another backend stays in the pools. It has today's version, because a restart takes the former one out. */
function takeOut(
  stage: Stage,
  claims: readonly string[],
  act: (backend: Backend) => Promise<unknown>,
  fits: (backend: Backend) => boolean = () => true,
): Plan | undefined {
  const { builds, claimed, site } = stage;
  const isIn = ({ agent }: Backend) => !claimed.includes(`out ${agent.name}`);
  const solid = [...site.backends].filter((one) => isIn(one) && one.agent.build === builds.current);
  const free = [...site.backends].filter((one) => fits(one) && !claimed.includes(`agent ${one.agent.name}`));
  const backend = draw(
    stage,
    free.filter((one) => solid.some((other) => other !== one)),
  );
  if (backend === undefined) return undefined;
  const { name } = backend.agent;
  return plan(stage, name, [...claims, `agent ${name}`, `out ${name}`], async () => {
    await act(backend);
    if (site.backends.has(backend)) await backInPools(stage, backend);
  });
}

function restart(stage: Stage, wanted: readonly AgentService[]): Plan | undefined {
  const agents = wanted.filter(({ name }) => !stage.claimed.includes(`agent ${name}`));
  const claims = [...agents.map(({ name }) => `agent ${name}`), "absence"];
  const run = () => Promise.all(agents.map((agent) => agent.restart()));
  return agents.length === 0 ? undefined : plan(stage, agents.map(({ name }) => name).join(" "), claims, run);
}
