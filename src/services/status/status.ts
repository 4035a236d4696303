/** The statuses and causes that commands, the dashboard and alerts report. `service-status.ts` chooses among them. */

/** The worst comes first. "down" means that clients get nothing. */
export const statuses = ["down", "maintenance", "degraded", "unknown", "up"] as const;
export type Status = (typeof statuses)[number];

export const causeCodes = [
  "none",
  "vanished",
  "left",
  "leaving",
  "starting",
  "weight-zero",
  "maintenance",
  "drained",
  "instances-fail",
  "behind",
  "pool-fails",
  "url-fails",
  "certificate-expiring",
  "unreported",
] as const;
export type CauseCode = (typeof causeCodes)[number];

/** Whether a service serves its clients, and if not, why. */
export interface ServiceStatus {
  readonly service: string;
  readonly status: Status;
  /** The kind of the cause, for programs. */
  readonly code: CauseCode;
  /** The cause, for people. Empty if the service is up. It can contain text from other members. */
  readonly cause: string;
}

/** The cause for the codes "vanished" and "left". */
export const noInstanceCause = "it has no instance";

export type Stage = "site" | "balancers" | "instances";

/** Returns where the requests of a service fail. Undefined unless it has an outage, planned or not. */
export function failingStage({ code, status }: ServiceStatus): Stage | undefined {
  if (status !== "down" && status !== "maintenance") return undefined;
  if (code === "url-fails") return "site";
  return code === "pool-fails" ? "balancers" : "instances";
}

export function isServing({ status }: ServiceStatus): boolean {
  return status === "up" || status === "degraded";
}

export function hasNoInstance({ code }: ServiceStatus): boolean {
  return code === "vanished" || code === "left";
}

/** Returns a sentence without its full stop, such as "shop is down: it has no instance" */
export function describeStatus({ cause, service, status }: ServiceStatus): string {
  const subject = status === "unknown" ? `The status of ${service}` : service;
  return `${subject} is ${status === "maintenance" ? "in maintenance" : status}${cause && `: ${cause}`}`;
}
