import { createHmac } from "node:crypto";

/**
 * Returns the value of Serf-Signature: `t=SECONDS,v1=HEX`. HEX is the HMAC-SHA256 of the seconds, a dot and the body.
 * The signed time lets a receiver refuse recorded requests that are sent again.
 */
export function sign(secret: string, timeSeconds: number, body: string): string {
  const digest = createHmac("sha256", secret).update(`${timeSeconds}.${body}`).digest("hex");
  return `t=${timeSeconds},v1=${digest}`;
}
