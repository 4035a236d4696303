import type { HealthCheck } from "./health-check.ts";
import { checkFields } from "./options.ts";

/**
 * Returns a warning if a check with the default `status` passes by a redirect, or else "". Such a pass proves little:
 * an application can redirect every request to HTTPS or to its login page without testing its own health.
 */
export function describeRedirect(checks: readonly (readonly [{ readonly service: string }, HealthCheck])[]): string {
  const [{ service = "" } = {}, check] =
    checks.find(([, { isRedirect, options }]) => options.status === checkFields.status.default && isRedirect) ?? [];
  if (check === undefined) return "";
  return `the check of ${service} passes only by a redirect, ${check.result}, so a broken version passes too. Check a path that answers 200 without HTTPS or a login`;
}
