/** Finds out whether a balancer still accepts connections while its agent or its plugin is not running. */

import { type Endpoint, formatEndpoint, parseEndpoint } from "../../base/address.ts";
import { balancerTag, isProgram, listTag } from "../../base/cluster/services.ts";
import { probePort } from "../../host/network/probe-port.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import { encodedTagsBytesMax, encodeTags } from "../../serf/members/tags.ts";
import type { Serf } from "../../serf/serf.ts";
import { type AnnouncedBalancer, mayHaveService, readBalancerTag } from "../../services/consumers/balancer-tag.ts";
import type { AbsentMember, MemberRoutes } from "../../services/consumers/routes.ts";
import { isLocalAddress } from "../../services/instance-list.ts";

type Cluster = Pick<Serf, "localMember" | "member" | "members">;

/** The time limit of a probe's connection. It is long enough for TCP to repeat one lost packet. */
const connectMsMax = 1_500;
/**
 * How long a machine that did not answer is not probed again. A deploy asks many times, and would otherwise wait for
 * the probe's timeout each time.
 */
const deadMachineCacheMs = 15_000;
/**
 * When each member's machine was last found dead. The key is the member's object, which is replaced at each change of
 * its status, so such a change discards the entry.
 */
const foundDeadMs = new WeakMap<Endpoint, number>();

/**
 * Probes the balancers of absent members, and adds the result to each such member's answer as `balancer`. `unlisted`
 * are saved members that the member list lacks. Other agents may not know them. Never rejects.
 */
export function probeAbsentBalancers(
  answers: readonly MemberRoutes[],
  cluster: Cluster,
  services: readonly string[],
  unlisted: readonly Pick<SerfMember, "address" | "name" | "port" | "tags">[] = [],
): Promise<MemberRoutes[]> {
  const absent = new Set(answers.flatMap((answer) => ("absence" in answer ? answer.member : [])));
  const present = cluster.members().filter(({ name, status }) => status === "alive" && !absent.has(name));
  const managed = findManagedAddresses(present, answers);
  const agents = new Set(present.filter((one) => !isProgram(one)).map(formatEndpoint));
  const probeBalancer = async (name: string): Promise<AbsentMember["balancer"]> => {
    const member = cluster.member(name) ?? unlisted.find((one) => one.name === name);
    const announced = readBalancerTag(member?.tags ?? {});
    if (member === undefined || announced.length === 0) return undefined;
    const related = announced.filter(
      (one) => mayHaveService(one, services) && !managed.has(balancerAddressOf(one, member)),
    );
    if (related.length === 0) return "unrelated";
    const isReplaced = agents.has(formatEndpoint(member));
    const runs = await Promise.all(related.map((one) => mayRun(one, member, cluster.localMember, isReplaced)));
    return runs.includes(true) ? "runs" : "off";
  };
  return Promise.all(
    answers.map(async (answer) => {
      const failed = "absence" in answer && answer.absence === "failed" && cluster.member(answer.member);
      if (failed && announcesNoBalancer(failed)) return { ...answer, hasNoBalancer: true };
      const balancer = "absence" in answer ? await probeBalancer(answer.member) : undefined;
      if (balancer === undefined) return answer;
      const isListed = cluster.member(answer.member) !== undefined;
      return { ...answer, balancer, ...(!isListed && { savedBy: cluster.localMember.name }) };
    }),
  );
}

/**
 * Whether a member's tags show that it manages no balancer. A missing balancer tag alone does not show that: HashiCorp
 * Serf never sets the tag, and serf-ts omits it if the tags are nearly full. The list tag identifies serf-ts.
 * This result only removes a warning, and must never shorten a drain.
 */
function announcesNoBalancer({ tags, versions }: SerfMember): boolean {
  if (!Object.hasOwn(tags, listTag) || Object.hasOwn(tags, balancerTag)) return false;
  return encodeTags(tags, versions.delegateCurrent).length <= encodedTagsBytesMax / 2;
}

/**
 * Returns the addresses (see `balancerAddressOf`) of the balancers whose agents run. A floating address counts only on
 * the machine that holds it.
 */
function findManagedAddresses(present: readonly SerfMember[], answers: readonly MemberRoutes[]): Set<string> {
  const standbys = new Map(
    answers.map((one) => [one.member, "readers" in one ? one.readers.map((it) => it.standbyAt) : []]),
  );
  const placesOf = (member: SerfMember) =>
    readBalancerTag(member.tags)
      .filter(({ frontend }) => !standbys.get(member.name)?.includes(frontend))
      .map((one) => balancerAddressOf(one, member));
  return new Set(present.flatMap(placesOf));
}

/**
 * Whether the balancer may still be running. A probe of its own port decides. If that port is unknown or unreachable
 * from this node, the balancer may run as long as its machine does. A running machine accepts or refuses a connection
 * to the gossip port. With `isReplaced`, another agent has that address and port, so this second probe is skipped.
 */
export async function mayRun(
  balancer: AnnouncedBalancer,
  member: Endpoint,
  self: Endpoint,
  isReplaced = false,
): Promise<boolean> {
  if (performance.now() - (foundDeadMs.get(member) ?? -Infinity) < deadMachineCacheMs) return false;
  const frontend = frontendOf(balancer, member);
  const canProbeFrontend =
    frontend !== undefined && (!isLocalAddress(frontend.address) || member.address === self.address);
  const state = canProbeFrontend ? await probePort(frontend, connectMsMax) : "silent";
  if (state !== "silent" || isReplaced) return state === "accepted";
  if ((await probePort(member, connectMsMax)) !== "silent") return true;
  foundDeadMs.set(member, performance.now());
  return false;
}

function frontendOf({ frontend }: AnnouncedBalancer, { address }: Endpoint): Endpoint | undefined {
  const isAnyAddress = frontend.startsWith(":");
  return parseEndpoint(isAnyAddress ? formatEndpoint({ address, port: Number(frontend.slice(1)) }) : frontend);
}

/**
 * Returns the address that identifies a balancer: its frontend, or its member's address if the frontend is local or
 * unknown. Two members get the same result if they share a floating address, or if they are one node that was renamed.
 */
function balancerAddressOf(balancer: AnnouncedBalancer, member: Endpoint): string {
  const frontend = frontendOf(balancer, member);
  const isShared = frontend !== undefined && !isLocalAddress(frontend.address);
  return formatEndpoint(isShared ? frontend : member);
}
