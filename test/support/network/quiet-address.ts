import { onTestFinished } from "vitest";
import { loopback } from "./loopback.ts";
import { leasePort } from "./ports.ts";

/**
 * Returns an address to bind for a node whose log must have no warning. With port 0, the node can get the port of a
 * member that another test has stopped. It then warns about the pings that are meant for that member.
 */
export async function leaseQuietAddress(): Promise<string> {
  const lease = await leasePort();
  onTestFinished(() => lease.release());
  return `${loopback}:${lease.port}`;
}
