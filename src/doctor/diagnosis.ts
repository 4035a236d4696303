import { findAbsenceSymptoms } from "./absence-symptoms.ts";
import { findAddressSymptoms } from "./address-symptoms.ts";
import { findingCatalog, type Symptom } from "./catalog.ts";
import { type Facts, reportsOf, statusesOf } from "./facts.ts";
import type { Diagnosis, Finding } from "./finding.ts";
import { findInstanceSymptoms } from "./instance-symptoms.ts";
import { explainByIsolation } from "./isolation.ts";
import { findMemberSymptoms } from "./member-symptoms.ts";
import { sortNames } from "./names.ts";
import { findNetworkSymptoms } from "./network-symptoms.ts";
import { findSiteSymptoms } from "./site-symptoms.ts";
import { verdictOf, writeSummary } from "./summary.ts";

/** Computes the findings from the facts. No I/O. */
export function diagnosisOf(facts: Facts): Diagnosis {
  const symptoms = explainByIsolation(facts, findSymptoms);
  const findings = Object.entries(findingCatalog).flatMap(([id, kind]): Finding[] => {
    const { severity, title } = kind;
    const found = symptoms.filter((symptom) => symptom.id === id);
    if (found.length === 0) return [];
    const members = sortNames(found.flatMap((symptom) => symptom.members));
    const evidence = found.map((symptom) => symptom.evidence);
    const remedy = [kind.remedy, ...new Set(found.flatMap(({ advice }) => advice ?? []))].join(" ");
    return [{ id: "id" in kind ? kind.id : id, severity, title, members, evidence, remedy }];
  });
  const memberCount = facts.members.length;
  const examinedCount = reportsOf(facts).length;
  const verdict = verdictOf(findings);
  const summary = writeSummary({ findings, examinedCount, memberCount });
  const statuses = statusesOf(facts);
  const ofServices = statuses.length > 0 && { statuses };
  return { agent: facts.agent, verdict, summary, memberCount, examinedCount, findings, ...ofServices };
}

/** Examines addresses, then the network, then members. Later steps omit symptoms that an earlier problem explains. */
function findSymptoms(facts: Facts): Symptom[] {
  const membersOf = (symptoms: readonly Symptom[]) =>
    new Set(symptoms.flatMap(({ id, members }) => (findingCatalog[id].severity === "problem" ? members : [])));
  const addresses = findAddressSymptoms(facts);
  const network = [...addresses, ...findNetworkSymptoms(facts, membersOf(addresses))];
  const missesAcks = membersOf(network.filter(({ id }) => id === "packet-loss" || id.startsWith("address-")));
  return [
    ...network,
    ...findAbsenceSymptoms(facts),
    ...findMemberSymptoms(facts, missesAcks),
    ...findInstanceSymptoms(facts),
    ...findSiteSymptoms(facts),
  ];
}
