/** Notices that the asked agent is the one that is cut off. Its view of the other members then says nothing about them. */

import type { FindingId, Symptom } from "./catalog.ts";
import { type Facts, isUnanswered, reportsOf } from "./facts.ts";
import { listNames } from "./names.ts";

const consequences: readonly FindingId[] = [
  "seed-silent",
  "flapping",
  "member-missing",
  "member-remembered",
  "instances-unfetched",
  "pools-unexamined",
  "balancer-down",
  "out-of-service",
  "service-down",
  "url-down",
];
/** Matches the errors that mean that a seed's host cannot be reached. A refused connection proves that it can. */
const noWay = /network is unreachable|no route to host|timeout|timed out/;

/** Returns the symptoms from `find`. If the agent is cut off, "agent-isolated" replaces the resulting symptoms. */
export function explainByIsolation(facts: Facts, find: (facts: Facts) => Symptom[]): Symptom[] {
  const { agent, examinations, members } = facts;
  const own = reportsOf(facts).find(({ name }) => name === agent);
  const offline = own?.surroundings?.offline;
  const ownAddress = members.find(({ name }) => name === agent)?.address;
  const paths = new Map(examinations.map(({ name, path }) => [name, path]));
  const remote = members.filter(({ address }) => address !== ownAddress && !/^(127\.|::1$)/.test(address));
  const tested = remote.filter(({ name }) => paths.get(name) !== undefined);
  const unreached = tested.filter(({ name }) => isUnanswered(paths.get(name)));
  const lacksSeed = own?.faults.some(({ kind, detail }) => kind === "seed-silent" && noWay.test(detail));
  // At least two addresses must be silent. With only one, the fault is as likely on that machine as on the agent's.
  const reachesNone = unreached.length === tested.length && new Set(tested.map(({ address }) => address)).size > 1;
  if (offline === undefined ? !reachesNone : unreached.length === 0 && !(lacksSeed && tested.length === 0))
    return find(facts);

  const hidden = new Set((unreached.length === tested.length ? remote : unreached).map(({ name }) => name));
  const rest = find({
    ...facts,
    members: members.filter(({ name }) => !hidden.has(name)),
    others: [...(facts.others ?? []), ...members.filter(({ name }) => hidden.has(name))],
    examinations: examinations.filter(({ name }) => !hidden.has(name)),
  });
  const silent = unreached.length > 0 ? listNames(unreached.map(({ name }) => name)) : "its seeds";
  const cause = offline ?? "either its own network is cut, or all their hosts are down";
  return [
    { id: "agent-isolated", members: [agent], evidence: `${agent} gets no answer from ${silent}: ${cause}` },
    ...rest.filter(({ id }) => !consequences.includes(id)),
  ];
}
