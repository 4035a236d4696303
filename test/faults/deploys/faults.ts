/**
 * The faults, the requests that each must fail, and its repair. All of that follows from the drawn values. A fault of a
 * balancer hits the first one, and a fault of an instance hits web-1.
 */

import type { RunningProcess } from "../../support/system/processes.ts";
import { sleep } from "../../support/wait-for.ts";
import type { Balancer } from "./balancers.ts";
import { type Case, hasDrain, isInPlace, urlFault } from "./cases.ts";
import type { Clients } from "./clients.ts";
import { oldVersion, type Site } from "./site.ts";
import type { Outages } from "./verdict.ts";

export const newVersion = "new";

export interface Fault {
  /** The bad version to deploy. The way forward is another version. */
  readonly version?: string;
  /** The message of a failed deploy must match, so that the operator knows what to repair. */
  readonly hint?: RegExp;
  /** The balancer that cannot use new instances. */
  readonly hinders?: Balancer;
  /** Whether no deploy can make this balancer serve before the repair. */
  cutsOff?(balancer: Balancer): boolean;
  /** Whether this balancer has no working instance until a deploy brings one. */
  empties?(balancer: Balancer): boolean;
  /** Runs beside each deploy. Clients judge the site when it has resolved. */
  accompany?(deploy: RunningProcess): Promise<unknown>;
  repair?(): Promise<unknown>;
}

interface Scene {
  readonly site: Site;
  readonly clients: Clients;
  readonly outages: Outages;
}

/** HAProxy marks a server as down after three checks, which are two seconds apart. */
const haproxyFallMs = 7_000;

export const faults: Readonly<Record<Case["fault"], (scene: Scene) => Fault | Promise<Fault>>> = {
  none: () => ({}),
  exits: () => ({ version: "exits" }),
  "fails-agent-check": () => ({ version: "fails-agent-check" }),
  "fails-balancer-check": ({ site }) => ({
    version: "fails-balancer-check",
    hinders: site.balancers[0]!,
    accompany: (deploy) => deploy.exited.then(() => sleep(haproxyFallMs)),
  }),
  "dies-later": diesLater,
  "old-hangs": oldHangs,
  "agent-stopped": agentStopped,
  "agent-frozen": agentFrozen,
  "reload-fails": reloadFails,
  firewall,
  "dead-machine": deadMachine,
  "caller-ends": callerEnds,
  [urlFault]: failsVisitors,
};

/**
 * The version passes all checks, and answers visitors with 500. The deploy must stop when it has reached the last instance
 * behind the URL, so the other region keeps serving.
 */
function failsVisitors({ outages, site }: Scene): Fault {
  const hit = site.balancers.filter(({ pool }) => pool.includes("web-1"));
  // No other member answers for the URL, so it fails while the old instances still run.
  const mustGoBack = site.drawn.deploy.endsWith("start-first") && site.serving(hit[0]!).length === 1;
  return {
    version: urlFault,
    accompany: async () => outages.begin(hit),
    cutsOff: (balancer) => hit.includes(balancer) && !mustGoBack,
  };
}

/**
 * The version dies on its first member during a drain, and on the others after the deploy. The drain is that of the
 * next member, if there is one. A deploy without any drain can be over before the version dies.
 */
function diesLater({ clients, outages, site }: Scene): Fault {
  const { applications, balancers, drawn } = site;
  const version = "dies-later";
  const reached = () => [...new Set(clients.requests.flatMap((one) => (one.version === version ? one.member! : [])))];
  const accompany = async (deploy: RunningProcess) => {
    const count = isInPlace(drawn) ? 1 : site.serving(balancers[0]!).length;
    const isDue = await happensDuring(deploy, () => reached().length >= count);
    if (!isDue && deploy.exit !== 0) return;
    outages.begin(balancers);
    // A repeated deploy can start the version there again.
    for (const [first] = reached(); deploy.exit === undefined; await sleep(200))
      applications.get(first!)!.signal(version, "SIGKILL");
    for (const application of applications.values()) application.signal(version, "SIGKILL");
  };
  return { version, accompany, cutsOff: () => !hasDrain(drawn) && outages.areOpen };
}

async function oldHangs({ outages, site }: Scene): Promise<Fault> {
  const hit = site.balancers.filter(({ pool }) => pool.includes("web-1"));
  outages.begin(hit);
  site.applications.get("web-1")!.signal(oldVersion, "SIGSTOP");
  await site.untilShown("web-1", ["services", "shop"], /web-1.* down/);
  return { empties: (balancer) => hit.includes(balancer) && site.serving(balancer).length === 1 };
}

async function agentStopped({ outages, site }: Scene): Promise<Fault> {
  const hit = site.balancers[0]!;
  const agent = site.agent(hit.member);
  const cutsOff = (balancer: Balancer) => balancer === hit && hit.kind.endsWith("child");
  outages.begin(site.balancers.filter(cutsOff));
  await agent.stop();
  return { ...ofBalancer(site, () => agent.start()), cutsOff };
}

/** The deploy begins while the member still counts as alive. */
function agentFrozen({ site }: Scene): Fault {
  const agent = site.agent(site.balancers[0]!.member);
  agent.signal("SIGSTOP");
  return ofBalancer(site, () => agent.signal("SIGCONT"));
}

function reloadFails({ site }: Scene): Fault {
  const hit = site.balancers[0]!;
  const mend = hit.spoil();
  return ofBalancer(site, async () => {
    mend();
    site.agent(hit.member).reload();
    // The plugin's next try can be 30 seconds away, which is longer than the health timeout of these deploys.
    await site.untilShown(hit.member, ["plugin", "list", "-format=json"], /^(?!.*"problem": "[^"]).*"problem": ""/s);
  });
}

/** The balancer cannot connect to the port of the new version on web-1. In place, that is also the old one's port. */
async function firewall({ outages, site }: Scene): Promise<Fault> {
  const hit = site.balancers[0]!;
  // A template cannot know which servers its program reaches, so a deploy takes web-1 for a working one.
  const cutsOff = (balancer: Balancer) =>
    balancer === hit && (hit.kind === "caddy" || (isInPlace(site.drawn) && site.serving(hit).length === 1));
  outages.begin(site.balancers.filter(cutsOff));
  const open = await site.refuse("fault", hit.member, ["web-1"], site.applications.get("web-1")!.nextPorts());
  return { ...ofBalancer(site, open), hint: new RegExp(`${hit.member}|-min-available`), cutsOff };
}

async function deadMachine({ outages, site }: Scene): Promise<Fault> {
  const doomed = site.layout.doomed!;
  outages.begin(site.balancers.filter(({ member, pool }) => member === doomed || pool.includes(doomed)));
  await site.agent(doomed).server.losePower();
  const survivors = site.layout.members.filter((member) => member !== doomed);
  for (const member of survivors) await site.untilShown(member, ["members", `-name=${doomed}`], /failed/);
  const repair = async () => {
    await site.caller.serf("force-leave", "-prune", doomed);
    for (const member of survivors) await site.untilShown(member, ["members"], new RegExp(`^(?!.*${doomed})`, "s"));
    site.pruned = doomed;
  };
  return { hint: new RegExp(doomed), repair };
}

/** The command is killed during the first script, so it leaves no message. Its reservations end by themselves. */
function callerEnds({ site }: Scene): Fault {
  const hasBegun = () => [...site.applications.values()].some((one) => one.hasStarted(newVersion));
  const dryRun = ["deploy", "-dry-run", "-force", ...site.layout.webs.map((web) => `-node=${web}`), "shop", newVersion];
  return {
    hint: /^(?!.*To try again)/s,
    accompany: async (deploy) => (await happensDuring(deploy, hasBegun)) && deploy.kill(),
    repair: async () => {
      await site.untilShown("web-1", ["run", "-list"], /^(?!.*(running|checking))/s);
      await site.untilShown("web-1", dryRun, new RegExp(`^${site.layout.webs.length} would`, "m"));
    },
  };
}

/** After the repair, the operator waits until the balancer's member is back and its plugin runs. */
function ofBalancer(site: Site, mend: () => unknown): Fault {
  const hit = site.balancers[0]!;
  const repair = async () => {
    await mend();
    await site.untilAllAlive();
    await site.untilShown(hit.member, ["plugin", "list"], /^(?!.*(starting|waiting)).*running/s);
  };
  return { hinders: hit, hint: new RegExp(hit.member), repair };
}

async function happensDuring(deploy: RunningProcess, condition: () => boolean): Promise<boolean> {
  while (deploy.exit === undefined) {
    if (condition()) return true;
    await sleep(50);
  }
  return false;
}
