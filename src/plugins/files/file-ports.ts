/** Finds ports in a file whose format is unknown. */

const portPattern = /(?::|listen|port)[\s"=:]{0,8}([1-9]\d{1,4})\b(?!\.)/gi;
const ipEndpoint = /(?:[\d.]{7,15}|\[[\da-f:]{2,39}\]):\d{1,5}/g;
const ipWithPortField = /\b\d{1,3}(?:\.\d{1,3}){3}\D{1,80}port\w{0,6}\W{1,8}\d{1,5}/gi;
const namedEndpoint = /\b[a-z][\w-]{0,63}:(\d{1,5})\b/gi;
/** A program may listen on the default ports of HTTP and HTTPS although its file does not name them. */
const webPorts = [80, 443];

/** Counts how often each port occurs in the text without a preceding IP address, as in "web-1:8000". */
export function countBarePorts(text: string): ReadonlyMap<number, number> {
  const counts = new Map<number, number>();
  const rest = text.replace(ipEndpoint, "").replace(ipWithPortField, "");
  for (const port of portsIn(rest)) counts.set(port, (counts.get(port) ?? 0) + 1);
  return counts;
}

/**
 * Returns the ports on which the program that uses this file may listen. Skips `instances`, the endpoints of the
 * program's backend servers.
 */
export function findOwnPorts(text: string, instances: ReadonlySet<string>): number[] {
  const ofInstances = new Set([...instances].map((endpoint) => endpoint.replace(/.*:/, "")));
  const own = text
    .replace(ipEndpoint, (found) => (instances.has(found) ? "" : found))
    .replace(namedEndpoint, (found, port) => (ofInstances.has(port) ? "" : found));
  return [...new Set([...webPorts, ...portsIn(own)])];
}

function portsIn(text: string): number[] {
  return Array.from(text.matchAll(portPattern), ([, port]) => Number(port)).filter((port) => port <= 65_535);
}
