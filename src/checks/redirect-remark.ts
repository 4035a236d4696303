import type { HealthCheck } from "./health-check.ts";
import { checkFields } from "./options.ts";

/** An application can redirect each request to HTTPS or to its login before it looks at its health. Returns a remark, or "". */
export function describeRedirect(checks: readonly (readonly [{ readonly service: string }, HealthCheck])[]): string {
  const [{ service = "" } = {}, check] =
    checks.find(([, { options, result }]) => options.status === checkFields.status.default && /^HTTP 3/.test(result)) ??
    [];
  if (check === undefined) return "";
  return `the check of ${service} passes only by a redirect, ${check.result}, so a broken version passes too. Check a path that answers 200 without HTTPS or a login`;
}
