/** How the page presents the status of a service. No I/O. */

import type { PoolHealth } from "../../services/status/pool-survey.ts";
import { findPoolOutage } from "../../services/status/service-status.ts";
import { failingStage, type ServiceStatus, type Status } from "../../services/status/status.ts";
import { capitalize } from "../shared/format.ts";
import type { MemberState } from "../shared/member.ts";
import { isUnchecked, type Service, statusMarks, versionOf } from "../shared/services.ts";
import { type ClusterFacts, explainStatus } from "./headline.ts";

export interface ShownService extends Service, ServiceStatus {
  /** The service counts as up, but no health check or URL shows that it works. */
  readonly isUnchecked: boolean;
  /** The service has an outage, or all its pools are down. So an earlier success of its URL may be outdated. */
  readonly isInterrupted: boolean;
  readonly state: MemberState;
  /** The state in a word or two, for a table. */
  readonly label: string;
  readonly headline: string;
  readonly explanation: string;
}

const stateTexts: Readonly<Record<Status, string>> = {
  down: "is down",
  maintenance: "is in maintenance",
  degraded: "is up, but needs attention",
  unknown: "has an unknown status",
  up: "is up",
};

export function showService(
  service: Service & ServiceStatus,
  pools: readonly PoolHealth[],
  starts: ClusterFacts["starts"],
): ShownService {
  const { instances, name, status } = service;
  const lacksCheck = status === "up" && isUnchecked(instances);
  const shown: ShownService = {
    ...service,
    isUnchecked: lacksCheck,
    isInterrupted: failingStage(service) !== undefined,
    state: lacksCheck ? "left" : statusMarks[status],
    label: lacksCheck ? "Not checked" : capitalize(status),
    headline: `${name} ${lacksCheck ? "is not checked" : stateTexts[status]}`,
    explanation: explainStatus(service, instances, starts),
  };
  if (findPoolOutage(service, pools) === undefined) return shown;
  return withPoolsDown(shown, pools.filter((pool) => pool.service === name).length);
}

/** Shows a service as down although its status is not. The outage log records the same periods. */
function withPoolsDown(shown: ShownService, pools: number): ShownService {
  const { explanation, instances, name } = shown;
  const hasWorked = instances.some(({ urlResult }) => urlResult?.state === "works");
  return {
    ...shown,
    isInterrupted: true,
    state: "failed",
    label: pools === 1 ? "Pool down" : "Pools down",
    headline: pools === 1 ? `The pool of ${name} is down` : `All pools of ${name} are down`,
    explanation: [hasWorked && "Its URL worked at the last check", explanation].filter(Boolean).join(". "),
  };
}

/** Returns the words of a service's row in lower case. */
export function searchTextOf({ explanation, instances, label, name }: ShownService): string {
  const ofInstances = instances.flatMap((one) => [one.url, `version ${versionOf(one)}`]);
  return [name, label, explanation, ...ofInstances].join("\n").toLowerCase();
}
