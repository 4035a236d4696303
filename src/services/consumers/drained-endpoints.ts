import { formatEndpoint } from "../../base/address.ts";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { hasPort } from "../instances.ts";

/**
 * Returns the endpoints that consumers must stop using. Several members can announce one server, such as a database.
 * Such a server stays in the pools while an instance in `others` has the same service and endpoint.
 */
export function listDrainedEndpoints(drained: readonly ListedInstance[], others: readonly ListedInstance[]): string[] {
  const keyOf = (one: ListedInstance) => `${one.service} ${formatEndpoint(one)}`;
  const isOut = ({ health }: ListedInstance) => health === "maintenance" || health === "failed" || health === "behind";
  const staying = new Set(others.filter((one) => !isOut(one)).map(keyOf));
  return [...new Set(drained.filter((one) => hasPort(one) && !staying.has(keyOf(one))).map(formatEndpoint))];
}
