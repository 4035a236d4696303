/** Finds problems in the member list, and in the members' reports about themselves. */

import { isCutOff, isInstanceListMissing, isNodeHealthy, isProgram, maintenanceOf } from "../base/cluster/services.ts";
import { pluginOfReleasedFault } from "../platform/released-texts.ts";
import type { Fault } from "../rpc/examination.ts";
import { instanceKey, servicesOf } from "../services/instances.ts";
import { isPlaceholder } from "../services/own/deployed.ts";
import { type FindingId, findingCatalog, groupSymptoms, type Symptom } from "./catalog.ts";
import { balancersOf, type Facts, hasSupportedVersion, reportsOf } from "./facts.ts";
import { groupNamesByKey, listNames, sortNames } from "./names.ts";

/** The lowest health score that is reported. A lost probe can add 3 to the score, and a good probe subtracts 1. */
const healthScoreMin = 4;
const queuedMin = 1_024;
/** A member is flapping if it has failed and come back this many times. Once is an ordinary restart. */
const flapsMin = 2;
const keylessText = "has no key, so any machine that reaches its port can join";

/** `missesAcks` names the members with a network problem. Their bad health scores are not reported as overload. */
export function findMemberSymptoms(facts: Facts, missesAcks: ReadonlySet<string>): Symptom[] {
  const finders = [
    findMembersInMaintenance,
    findCutOffMembers,
    findReportedFaults,
    findKeylessMembers,
    findDifferingKeyrings,
    findDifferingMemberLists,
    findFlappingMembers,
    findFailedChecks,
    findUnsupportedAgents,
    findMixedAgentVersions,
    findMissingReports,
  ];
  return [...finders.flatMap((find) => find(facts)), ...findOverloadedMembers(facts, missesAcks)];
}

/** Reports the members in maintenance. That explains why their services are unavailable although no check fails. */
function findMembersInMaintenance({ members }: Facts): Symptom[] {
  const paused = members.filter((member) => member.status === "alive" && maintenanceOf(member) !== undefined);
  return groupSymptoms(
    "maintenance",
    paused.map((member) => [maintenanceOf(member) || "out of pools and DNS", member.name]),
  );
}

function findCutOffMembers({ members }: Facts): Symptom[] {
  const unreached = members.filter((member) => member.status === "alive" && isCutOff(member));
  return groupSymptoms(
    "address-unreachable",
    unreached.map(({ name }) => ["has found that no member can connect to it, and offers no service", name]),
  );
}

function findReportedFaults(facts: Facts): Symptom[] {
  const inMaintenance = new Set(facts.members.flatMap((one) => (maintenanceOf(one) === undefined ? [] : one.name)));
  const { standby } = balancersOf(facts);
  const waitsForStandby = (name: string, { detail, plugin = pluginOfReleasedFault(detail) }: Fault) =>
    plugin?.state === "waiting" &&
    standby.some(({ member, consumer }) => member === name && consumer === plugin.instance);
  const all = reportsOf(facts).flatMap(({ name, faults, notes = [] }) =>
    [...faults, ...notes.filter(({ kind }) => Object.hasOwn(findingCatalog, kind))]
      .filter((fault) => fault.kind !== "plugin-failed" || !waitsForStandby(name, fault))
      .filter(({ kind }) => kind !== "check-failed" || !inMaintenance.has(name))
      .map(({ kind, detail }) => ({
        id: (Object.hasOwn(findingCatalog, kind) ? kind : "other") as FindingId,
        detail,
        name,
      })),
  );
  return [...new Set(all.map(({ id }) => id))].flatMap((id) =>
    groupSymptoms(
      id,
      all.filter((fault) => fault.id === id).map(({ detail, name }) => [detail, name]),
    ),
  );
}

function findKeylessMembers(facts: Facts): Symptom[] {
  // Members with and without a key can talk while a cluster is being encrypted.
  const keyless = reportsOf(facts).flatMap((report) => (report.keys.length === 0 ? report.name : []));
  // If no member has a key, the finding names only the asked agent instead of every member.
  const hasBegun = reportsOf(facts).some((report) => report.keys.length > 0);
  const names = facts.stats["encrypted"] === "false" && !hasBegun ? [facts.agent] : keyless;
  return groupSymptoms(
    "no-encryption",
    names.map((name) => [keylessText, name]),
  );
}

function findDifferingKeyrings(facts: Facts): Symptom[] {
  // The evidence shows keys as #1, #2 and so on, not as fingerprints, so that the output is safe to share.
  const reports = reportsOf(facts).filter((report) => report.keys.length > 0);
  const known = [...new Set(reports.flatMap((report) => report.keys))];
  const describe = (ring: readonly string[]) => {
    const numbers = ring.map((key) => `#${known.indexOf(key) + 1}`);
    return `keys ${sortNames(numbers).join(", ")}, of which ${numbers[0]} is in use`;
  };
  const rings = groupSymptoms(
    "keyrings-differ",
    reports.map((report) => [describe(report.keys), report.name]),
  );
  if (rings.length > 1) return rings;
  const { answered = 0, holders = [] } = facts.keyCounts ?? {};
  return holders
    .filter((count) => count < answered)
    .map((count) => ({
      id: "keyrings-differ",
      members: [],
      evidence: `A key is on only ${count} of ${answered} members`,
    }));
}

function findDifferingMemberLists({ agent, examinations }: Facts): Symptom[] {
  const pairs = examinations.flatMap(({ name, difference: { lacking = [], extra = [] } = {} }) => [
    ...(lacking.length > 0 ? [[`does not list ${listNames(lacking)} as alive, but ${agent} does`, name] as const] : []),
    ...(extra.length > 0 ? [[`lists ${listNames(extra)} as alive, but ${agent} does not`, name] as const] : []),
  ]);
  return groupSymptoms("lists-differ", pairs);
}

function findFlappingMembers(facts: Facts): Symptom[] {
  const seen = reportsOf(facts).flatMap(({ name: witness, flaps }) =>
    flaps.filter(({ count }) => count >= flapsMin).map(({ name }) => [name, witness] as const),
  );
  const text = `came back at least ${flapsMin} times in 10 minutes, as seen by`;
  return groupSymptoms(
    "flapping",
    groupNamesByKey(seen).map(([name, witnesses]) => [`${text} ${listNames(witnesses)}`, name]),
  );
}

function findOverloadedMembers(facts: Facts, missesAcks: ReadonlySet<string>): Symptom[] {
  const { health_score, event_queue, query_queue } = facts.stats;
  const own = {
    name: facts.agent,
    healthScore: Number(health_score),
    queued: Number(event_queue) + Number(query_queue),
  };
  // A node without other live members sends no probes, so its health score is stale.
  if (facts.members.filter(({ status }) => status === "alive").length < 2) return [];
  const pairs = (facts.examinations.length > 0 ? reportsOf(facts) : [own]).flatMap(({ name, healthScore, queued }) => [
    ...(healthScore >= healthScoreMin && !missesAcks.has(name)
      ? [[`misses answers to its probes (health score ${healthScore}, 0 is best)`, name] as const]
      : []),
    ...(queued >= queuedMin ? [[`${queued} events and queries wait to be sent`, name] as const] : []),
  ]);
  return groupSymptoms("overloaded", pairs);
}

/** Finds failed checks in the tags and instances of the members that have not reported a failed check themselves. */
function findFailedChecks(facts: Facts): Symptom[] {
  const reported = new Set(
    reportsOf(facts).flatMap(({ name, faults }) => (faults.some(({ kind }) => kind === "check-failed") ? name : [])),
  );
  const pairs = facts.members
    .filter((member) => member.status === "alive" && maintenanceOf(member) === undefined && !reported.has(member.name))
    .flatMap((member): [string, string][] => {
      // The services of a member that is cut off are down, although no check has failed.
      if (isCutOff(member)) return [];
      if (!isNodeHealthy(member)) return [["has the tag check=down", member.name]];
      // Without the member's list of instances, "down" in its tags may also mean maintenance or the weight 0.
      if (isInstanceListMissing(member)) return [];
      const down = servicesOf(member).filter((one) => one.health === "down" && !isPlaceholder(one));
      if (member.instances !== undefined && down.length > 0)
        return [[`${listNames(down.map(instanceKey))} ${down.length === 1 ? "is" : "are"} down`, member.name]];
      return down.map(({ service }) => [`the service ${service} is down`, member.name]);
    });
  return groupSymptoms("check-failed", pairs);
}

function findUnsupportedAgents(facts: Facts): Symptom[] {
  const older = reportsOf(facts).filter((report) => !hasSupportedVersion(report));
  return groupSymptoms(
    "members-older",
    older.map(({ name }) => ["runs serf-ts before 1.1.0", name]),
  );
}

const queryProtocolMin = 4;

function findMixedAgentVersions({ examinations, members }: Facts): Symptom[] {
  const programs = examinations.flatMap(({ name, report, failure }): [string, string][] => {
    if (report !== undefined) return hasSupportedVersion(report) ? [[`serf-ts ${report.version}`, name]] : [];
    return failure?.kind === "older" ? [["HashiCorp Serf", name]] : [];
  });
  const protocolOf = ({ name, versions }: (typeof members)[number]) =>
    [`protocol ${versions.delegateCurrent}`, name] as const;
  // A member is pinned if it is set to use an older protocol than it supports. Upgrading such a member would not help.
  const newest = members.reduce((most, { versions }) => Math.max(most, versions.delegateCurrent), queryProtocolMin);
  const isPinned = ({ versions }: (typeof members)[number]) =>
    versions.delegateCurrent < Math.min(newest, versions.delegateMax);
  const protocols = members.filter((one) => !isPinned(one)).map(protocolOf);
  const mixed = [programs, protocols].map((pairs) => groupSymptoms("mixed-versions", pairs));
  return [
    ...groupSymptoms("protocol-pinned", members.filter(isPinned).map(protocolOf)),
    ...mixed.flatMap((all) => (all.length > 1 ? all : [])),
  ];
}

/** Reports what could not be examined, so that every live member without a report is accounted for. */
function findMissingReports({ agent, examinations, members, silent }: Facts): Symptom[] {
  if (examinations.length === 0) {
    return [
      ...groupSymptoms(
        "no-answer",
        silent.map((name) => ["acknowledged none of two queries", name]),
      ),
      ...groupSymptoms("agent-unsupported", [["HashiCorp Serf, whose RPC does not show these", agent]]),
    ];
  }
  // A member that is a program, not an agent, has no report to send.
  const alive = new Set(members.filter((one) => one.status === "alive" && !isProgram(one)).map(({ name }) => name));
  const missing = examinations.filter(({ name, report }) => report === undefined && alive.has(name));
  const sample = `${examinations.length} of ${members.length} members were chosen`;
  return [
    ...groupSymptoms(
      "no-answer",
      missing.flatMap(({ name, failure }) => (failure?.kind === "failed" ? [[failure.detail, name] as const] : [])),
    ),
    ...groupSymptoms(
      "members-unexamined",
      missing.map(({ name, failure }) => [failure?.detail ?? "not reached over TCP", name]),
    ),
    ...(examinations.length < members.length ? [{ id: "sampled", members: [], evidence: sample } as const] : []),
  ];
}
