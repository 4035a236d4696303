/** The path of a request to one service, as three columns of boxes: site, balancers and instances. No I/O. */

import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { abridge } from "../../base/text/abridge.ts";
import type { CheckView } from "../../rpc/checks.ts";
import type { BalancerView } from "../../services/consumers/balancer-view.ts";
import { programConsumer } from "../../services/consumers/routes.ts";
import { isDrain } from "../../services/drain-marks.ts";
import { isPlaceholder } from "../../services/own/deployed.ts";
import { siteStatus } from "../../services/view/site-remarks.ts";
import { describeProbes, type Site, sitesOf } from "../../services/view/sites.ts";
import { withoutColours } from "../shared/control-characters.ts";
import { formatCount } from "../shared/format.ts";
import { type MemberState, memberStates } from "../shared/member.ts";
import type { PoolRow } from "../shared/pool-rows.ts";
import type { RunEntry } from "../shared/run.ts";
import { labelInstance, siteMarks, versionOf } from "../shared/services.ts";

const namedMembersMax = 3;
const dayMs = 86_400_000;

/** An instance as `/v1/service-details` sends it. */
export interface DetailedInstance extends ListedInstance {
  readonly checks: readonly CheckView[];
  readonly balancers: readonly BalancerView[];
  readonly files: readonly BalancerView[];
}

export interface PathBox {
  readonly title: string;
  /** Such as a version or a port. */
  readonly label: string;
  readonly state: MemberState;
  readonly text: string;
  /** Whether requests reach this box. */
  readonly isReached: boolean;
  /** The member whose page the title links to. */
  readonly member?: string;
  /** The title is the URL of a site. */
  readonly isSite?: true;
}

export const poolMarks: Readonly<Record<PoolRow["state"], MemberState>> = {
  down: "failed",
  impaired: "suspected",
  unknown: "suspected",
  standby: "maintenance",
  up: "alive",
};

/**
 * Returns a box for each URL. Members request a URL only every 30 seconds, so a success may predate an outage. During
 * an outage, a success is therefore shown only as the "last result".
 */
export function buildSiteBoxes(instances: readonly ListedInstance[], nowMs: number, hasOutage: boolean): PathBox[] {
  const sites = new Map(sitesOf(instances, nowMs).map((site) => [site.url, site]));
  const urls = [...new Set(instances.flatMap(({ url }) => url ?? []))].sort();
  return urls.map((url) => ({
    title: url,
    label: "",
    isReached: true,
    isSite: true,
    ...siteMark(sites.get(url), nowMs, hasOutage),
  }));
}

function siteMark(site: Site | undefined, nowMs: number, hasOutage: boolean): Pick<PathBox, "state" | "text"> {
  if (site === undefined) return { state: "left", text: "not tested: no live member has this URL" };
  const status = siteStatus(site);
  if (hasOutage && status === "works") return { state: "left", text: `last result: ${describeUrlAnswers(site)}` };
  const kind = status === "works" && site.certificate?.isExpiring ? "expiring" : status;
  const days = site.certificate && Math.floor((site.certificate.untilMs - nowMs) / dayMs);
  const certificate = days === undefined ? "" : ` · certificate: ${days < 0 ? "expired" : formatCount(days, "day")}`;
  return { state: siteMarks[kind].state, text: describeUrlAnswers(site) + certificate };
}

function describeUrlAnswers(site: Site): string {
  if (site.state === "unknown") return "no result yet";
  if (site.state === "down" || site.state === "partly") return describeProbes(site, "fails");
  return abridge([...new Set(site.sightings.map(({ answer }) => answer))], 2).join(", ");
}

/**
 * Returns a box for each consumer's pool. `pools` has the load balancers' pools, even pools that are down. The
 * pools of templates and programs are only in `details`.
 */
export function buildBalancerBoxes(
  service: string,
  pools: readonly PoolRow[],
  details: readonly DetailedInstance[],
): PathBox[] {
  const routes = details.flatMap(({ balancers, files }) => [...balancers, ...files]);
  const keyOf = (member: string, balancer: string, pool: string) => JSON.stringify([member, balancer, pool]);
  const routed = new Map(routes.map((one) => [keyOf(one.member, one.balancer, one.pool), one]));
  const boxes: PathBox[] = [];
  for (const pool of pools) {
    const isRouted = routed.delete(keyOf(pool.member, pool.balancer, pool.name));
    if (isRouted || pool.services.includes(service)) boxes.push(buildPoolBox(pool));
  }
  for (const { balancer, member, pool } of routed.values()) {
    const own = routes.filter((one) => one.member === member && one.balancer === balancer && one.pool === pool);
    const usable = own.filter(({ isReachable, state }) => state === "routed" && isReachable !== false);
    boxes.push({
      title: balancer === programConsumer ? `the program ${member}` : `${balancer} on ${member}`,
      label: "",
      state: usable.length > 0 ? "alive" : "suspected",
      text: `${pool}: ${usable.length} of ${formatCount(own.length, "server")}`,
      isReached: true,
      member,
    });
  }
  return boxes.sort(compareWorstFirst);
}

function buildPoolBox({ balancer, member, name, ports, reason, servers, state }: PoolRow): PathBox {
  const working = servers.filter(({ use }) => use === "takes" || use === "checking");
  return {
    title: `${balancer || "the balancer"} on ${member}`,
    label: ports.map((port) => `:${port}`).join(" "),
    state: poolMarks[state],
    text: reason || `${name === balancer ? "" : `pool ${name}: `}${formatCount(working.length, "server")}`,
    isReached: state !== "standby",
    member,
  };
}

/**
 * Returns a box for each version and state of the instances. `details` are a few seconds older than `instances`.
 * `deploy` is the deploy that is under way, if any.
 */
export function buildInstanceBoxes(
  instances: readonly ListedInstance[],
  details: readonly DetailedInstance[],
  deploy: RunEntry | undefined,
): PathBox[] {
  const known = new Map(details.map((one) => [`${one.node} ${one.id}`, one]));
  const phases = new Map(deploy?.progress?.phases.map(({ node, phase }) => [node, phase]));
  const boxes = instances.map((one) => ({
    title: one.node,
    label: versionOf(one),
    ...instanceMark(one, known.get(`${one.node} ${one.id}`), phases.get(one.node)),
    member: one.node,
  }));
  return mergeEqualBoxes(boxes).sort(compareWorstFirst);
}

const phaseTexts: Readonly<Record<string, string>> = {
  draining: "draining",
  running: "drained while the script runs",
  checking: "waits for its check",
};

function instanceMark(
  instance: ListedInstance,
  details: DetailedInstance | undefined,
  phase = "",
): Pick<PathBox, "state" | "text" | "isReached"> {
  const { health, reason, serving, why } = instance;
  const { balancers = [], checks = [] } = details ?? {};
  const out = (state: MemberState, text: string) => ({ state, text, isReached: false });
  if (serving) {
    const cutOff = balancers.filter(({ isReachable }) => isReachable === false);
    const { label, state } = labelInstance(instance);
    if (cutOff.length === 0 || !details?.serving) return { state, text: label, isReached: true };
    const names = abridge(
      cutOff.map(({ balancer, member }) => `${balancer} on ${member}`),
      2,
    ).join(", ");
    return {
      state: "suspected",
      text: `${label}, but ${names} cannot reach it`,
      isReached: cutOff.length < balancers.length,
    };
  }
  if (health === "maintenance" && isDrain(reason)) {
    const requests = balancers.reduce((sum, one) => sum + (one.requests ?? 0), 0);
    return out(
      "leaving",
      requests > 0 ? `draining, ${formatCount(requests, "request")}` : (phaseTexts[phase] ?? "drained"),
    );
  }
  if (health === "failed") return out("failed", "agent failed");
  if (health === "maintenance") return out("maintenance", reason === "" ? "maintenance" : `maintenance: ${reason}`);
  if (health === "behind") return out("behind", "behind, gets no requests");
  if (health !== "down") return out(health === "starting" ? "suspected" : "leaving", why);
  if (isPlaceholder(instance)) return out("unhealthy", "none runs");
  const result = checks.find(({ state }) => state === "down")?.result;
  return out("unhealthy", result === undefined ? "its check fails" : `its check fails: ${withoutColours(result)}`);
}

function mergeEqualBoxes(boxes: readonly PathBox[]): PathBox[] {
  const groups = Map.groupBy(boxes, ({ label, text }) => JSON.stringify([label, text]));
  return [...groups.values()].map((alike) => {
    const { member, ...first } = alike[0]!;
    if (alike.length === 1) return alike[0]!;
    const members = new Set(alike.map((one) => one.member));
    const where = members.size <= namedMembersMax ? [...members].join(", ") : formatCount(members.size, "member");
    return { ...first, title: `${formatCount(alike.length, "instance")} on ${where}` };
  });
}

export function compareWorstFirst(one: PathBox, other: PathBox): number {
  return memberStates.indexOf(one.state) - memberStates.indexOf(other.state);
}
