/** Asks members whether their consumers route to certain endpoints, and answers that question for this node. */

import { formatEndpoint, parseEndpoint } from "../../base/address.ts";
import { utf8Encode } from "../../base/bytes.ts";
import { balancerTag, isProgram, isRestarting, maintenanceOf } from "../../base/cluster/services.ts";
import { noProblem } from "../../base/errors.ts";
import type { Timers } from "../../base/host.ts";
import { forEachLimited } from "../../host/for-each-limited.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import type { Serf } from "../../serf/serf.ts";
import { isServiceDrain } from "../drain-marks.ts";
import { servicesOf } from "../instances.ts";
import { answerQuestion, askQuestion, type Question, type Reply } from "../question.ts";
import type { Catalog } from "../view/catalog.ts";
import {
  answerBytesMax,
  type Consumer,
  decodeAnswer,
  decodeQuestion,
  type MemberRoutes,
  type PoolRoute,
  questionBytesMax,
  type RouteAnswer,
  type RouteQuestion,
} from "./routes.ts";

const routesQuestion: Question = {
  name: "routes",
  channelsMax: 64,
  detailsBytesMax: questionBytesMax,
  answerBytesMax,
  answerMsMax: 5_000,
};
/** Shorter than `answerMsMax`, so that this node still has time to report a slow consumer as silent. */
export const consumerAnswerMsMax = 4_000;
const membersAtOnce = 64;

export interface OwnConsumers {
  /**
   * Returns the node's catalog. It is called only if the node has consumers, so other nodes need not create a catalog.
   */
  catalog(): Catalog;
  /** Returns a function that asks this node's consumers, or undefined if it has none. The function must not reject. */
  find(question: RouteQuestion, mayBeStranger: boolean): Promise<(() => Promise<readonly Consumer[]>) | undefined>;
}

export function serveRoutes(serf: Serf, own: OwnConsumers): void {
  answerQuestion(serf, routesQuestion, async (details, mayBeStranger) => {
    const question = decodeQuestion(details);
    if (question === undefined) throw new Error("invalid question");
    const ask = await own.find(question, mayBeStranger || question.isPublic === true);
    // The catalog must be read before the consumers are asked. Otherwise a consumer could report that it has no route,
    // add the instance from the old catalog, and the catalog could receive the drain only after that. The caller would
    // take the drain for complete while requests still arrive.
    const hasSeen = question.owner === undefined ? hasSeenDrain : hasSeenInstance;
    const isBehind = ask !== undefined && !hasSeen(serf, own.catalog(), question);
    const consumers = ((await ask?.()) ?? []).map((consumer) =>
      dropMisleadingRoutes(serf, own.catalog(), question, consumer),
    );
    const answer: RouteAnswer = { isBehind, readers: consumers, ...(consumers.length > 0 && { holds: true }) };
    return utf8Encode(JSON.stringify(answer));
  });
}

/** Without `names`, asks all members, except those that have left and had no balancer. Never rejects. */
export async function askForRoutes(
  node: { readonly serf: Serf; readonly timers: Timers },
  question: RouteQuestion,
  names?: readonly string[],
): Promise<MemberRoutes[]> {
  const counts = ({ status, tags }: SerfMember) => status !== "left" || Object.hasOwn(tags, balancerTag);
  const asked = names ?? node.serf.members().flatMap((member) => (counts(member) ? member.name : []));
  const details = utf8Encode(JSON.stringify(question));
  const answers: MemberRoutes[] = [];
  await forEachLimited(asked, membersAtOnce, async (name, at) => {
    answers[at] = await askMember(node, name, details);
  });
  return answers;
}

async function askMember(
  node: { readonly serf: Serf; readonly timers: Timers },
  name: string,
  details: Uint8Array,
): Promise<MemberRoutes> {
  const member = node.serf.member(name);
  const hasEnded =
    member === undefined || member.status === "left" || (isProgram(member) && member.status === "failed");
  if (hasEnded) return { member: name, absence: "left", problem: noProblem };
  if (member.status === "failed") {
    // A balancer keeps running while its agent restarts, but gets no changes. So the member is "silent", not "failed".
    if (isRestarting(member)) return { member: name, absence: "silent", problem: "its agent restarts" };
    return { member: name, absence: "failed", problem: noProblem };
  }
  const reply = await new Promise<Reply>((resolve) => askQuestion(node, member, routesQuestion, resolve, details));
  if ("problem" in reply)
    return { member: name, absence: reply.isUnknown ? "older" : "silent", problem: reply.problem };
  const answer = decodeAnswer(reply.answer);
  return { member: name, ...(answer ?? { absence: "silent", problem: "its answer is invalid" }) };
}

/**
 * Leaves out the routes whose endpoint means another server here than on the member that the question is about. For
 * example, a balancer's route to 127.0.0.1:80 does not lead to the 127.0.0.1:80 of a remote member.
 */
function dropMisleadingRoutes(
  serf: Serf,
  { addresses }: Catalog,
  question: RouteQuestion,
  consumer: Consumer,
): Consumer {
  const owners = [...question.draining, question.owner ?? ""].flatMap((name) => serf.member(name)?.address ?? []);
  const isOther = (endpoint: string) =>
    owners.length > 0 && owners.every((owner) => addresses.isMisleading(parseEndpoint(endpoint)!.address, owner));
  const ofOwners = (routes: readonly PoolRoute[]) => routes.filter(({ endpoint }) => !isOther(endpoint));
  return { ...consumer, routes: ofOwners(consumer.routes), ...(consumer.files && { files: ofOwners(consumer.files) }) };
}

/**
 * Whether this node's catalog has received the end of a deploy on the member `owner`. That is so if no instance at
 * `endpoints` is still drained, and at least one of them is neither starting nor down.
 */
function hasSeenInstance(serf: Serf, catalog: Catalog, { endpoints, owner, services }: RouteQuestion): boolean {
  const listed = serf.member(owner!);
  if (listed?.status !== "alive") return true;
  const usable = endpoints.filter(
    (one) => !catalog.addresses.isMisleading(parseEndpoint(one)!.address, listed.address),
  );
  const known = servicesOf(catalog.describe(listed)).filter((one) => usable.includes(formatEndpoint(one)));
  if (known.some(({ reason, service }) => services.includes(service) && isServiceDrain(reason))) return false;
  return usable.length === 0 || known.some(({ health }) => health !== "starting" && health !== "down");
}

/**
 * Whether this node's catalog shows the drained instances in maintenance. Being down is not enough, because such an
 * instance could come up before the drain's announcement arrives.
 */
function hasSeenDrain(serf: Serf, catalog: Catalog, { draining, endpoints, services }: RouteQuestion): boolean {
  const asked = new Set(endpoints);
  return draining.every((name) => {
    const listed = serf.member(name);
    if (listed?.status !== "alive") return true;
    if (services.length === 0) return maintenanceOf(listed) !== undefined;
    const member = catalog.describe(listed);
    const drained = servicesOf(member).filter(
      (one) => services.includes(one.service) && asked.has(formatEndpoint(one)),
    );
    const awaitsList = member.outdated === "";
    return drained.length > 0 ? drained.every(({ health }) => health === "maintenance") : !awaitsList;
  });
}
