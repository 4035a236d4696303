/** Chooses the proxy for a request from the environment. */

import { BlockList, isIP } from "node:net";

type Environment = Readonly<Record<string, string | undefined>>;

const loopback = new BlockList();
loopback.addSubnet("127.0.0.0", 8, "ipv4");
loopback.addAddress("::1", "ipv6");

/**
 * Returns the proxy for a URL, or undefined for a direct connection. The lower-case variables `http_proxy`,
 * `https_proxy` and `no_proxy` take precedence over their upper-case forms. Loopback addresses never use a proxy.
 * Throws if the proxy's URL is invalid.
 */
export function chooseProxy(url: URL, environment: Environment): URL | undefined {
  const given = url.protocol === "https:" ? readVariable(environment, "https_proxy") : readHttpProxy(environment);
  const host = url.hostname.replace(/^\[|\]$|\.$/g, "").toLowerCase();
  if (given === "" || isThisMachine(host)) return undefined;
  const port = url.port || (url.protocol === "https:" ? "443" : "80");
  const exceptions = readVariable(environment, "no_proxy").split(/[\s,]+/);
  if (exceptions.some((entry) => entry !== "" && matchesNoProxyEntry(entry.toLowerCase(), host, port)))
    return undefined;
  const text = given.includes("://") ? given : `http://${given}`;
  // Do not include the value in the message: it may contain a password.
  if (!URL.canParse(text)) throw new Error("the proxy in the environment is not a URL");
  const proxy = new URL(text);
  if (proxy.protocol !== "http:" && proxy.protocol !== "https:")
    throw new Error(`proxies with ${proxy.protocol}// are not supported: use an http:// or https:// proxy`);
  return proxy;
}

function readVariable(environment: Environment, name: string): string {
  return (environment[name] || environment[name.toUpperCase()] || "").trim();
}

/** In a CGI program only `http_proxy` counts. The web server sets HTTP_PROXY from the client's header `Proxy`. */
function readHttpProxy(environment: Environment): string {
  return environment["REQUEST_METHOD"] === undefined
    ? readVariable(environment, "http_proxy")
    : (environment["http_proxy"] ?? "").trim();
}

function isThisMachine(host: string): boolean {
  return host === "localhost" || isInNetwork(loopback, host);
}

/**
 * Returns whether an entry of `no_proxy` matches the host. An entry is `*`, a domain including its subdomains, an
 * address or a network, each with an optional port.
 */
function matchesNoProxyEntry(entry: string, host: string, port: string): boolean {
  if (entry === "*") return true;
  const [, bracketed, plain = entry, entryPort = port] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(entry) ?? [];
  if (entryPort !== port) return false;
  const name = bracketed ?? plain;
  if (isIP(host) !== 0) return isInNetwork(parseNetwork(name), host);
  const domain = name.replace(/^\*?\./, "");
  return host === domain || host.endsWith(`.${domain}`);
}

/** Reads a network or address such as "10.0.0.0/8" or "fd00::1". Returns an empty list for any other text. */
function parseNetwork(text: string): BlockList {
  const network = new BlockList();
  const [address = "", bits] = text.split("/");
  const family = isIP(address);
  const bitsMax = family === 6 ? 128 : 32;
  const length = bits === undefined ? bitsMax : /^\d{1,3}$/.test(bits) ? Number(bits) : Number.NaN;
  if (family !== 0 && length <= bitsMax) network.addSubnet(address, length, family === 6 ? "ipv6" : "ipv4");
  return network;
}

function isInNetwork(network: BlockList, host: string): boolean {
  const family = isIP(host);
  return family !== 0 && network.check(host, family === 6 ? "ipv6" : "ipv4");
}
