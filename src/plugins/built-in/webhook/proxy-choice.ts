/** Chooses the proxy for a request from the environment. */

import { ipToBytes } from "../../../base/address.ts";
import { isInNetwork, parseNetwork } from "../../../base/networks.ts";
import { isLoopback } from "../../system.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the proxy for a URL, or undefined for a direct connection. The lower-case variables `http_proxy`,
 * `https_proxy` and `no_proxy` take precedence over their upper-case forms. Loopback addresses never use a proxy.
 * Throws if the proxy's URL is invalid.
 */
export function chooseProxy(url: URL, environment: Environment): URL | undefined {
  const given = url.protocol === "https:" ? readVariable(environment, "https_proxy") : readHttpProxy(environment);
  const host = url.hostname.replace(/^\[|\]$|\.$/g, "").toLowerCase();
  if (given === "" || host === "localhost" || isLoopback(host)) return undefined;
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

/**
 * Returns whether an entry of `no_proxy` matches the host. An entry is `*`, a domain including its subdomains, an
 * address or a network, each with an optional port.
 */
function matchesNoProxyEntry(entry: string, host: string, port: string): boolean {
  if (entry === "*") return true;
  const [, bracketed, plain = entry, entryPort = port] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(entry) ?? [];
  if (entryPort !== port) return false;
  const name = bracketed ?? plain;
  const address = ipToBytes(host);
  const network = parseNetwork(name);
  if (address !== undefined) return network !== undefined && isInNetwork(network, address);
  const domain = name.replace(/^\*?\./, "");
  return host === domain || host.endsWith(`.${domain}`);
}
