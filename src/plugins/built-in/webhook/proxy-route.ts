import type { ClientRequest } from "node:http";
import type { RequestOptions } from "node:https";
import { isIP } from "node:net";
import { lookup } from "../../system.ts";
import { chooseProxy } from "./proxy-choice.ts";

/** Returns the options that send a request through the environment's proxy, if the URL has one. */
export async function routeByProxy(url: URL, signal: AbortSignal): Promise<RequestOptions> {
  const proxy = chooseProxy(url, process.env);
  if (proxy === undefined) return {};
  if (url.protocol === "http:") {
    const { HttpProxyAgent } = await import("http-proxy-agent");
    // Without the full URL, the library would send the request to the machine that the header Host names.
    return { agent: new HttpProxyAgent(proxy, { lookup, signal }), path: url.origin + url.pathname + url.search };
  }
  const { HttpsProxyAgent } = await import("https-proxy-agent");
  const agent = new HttpsProxyAgent(proxy, { lookup, signal });
  // The library would pass on the proxy's refusal as if the server had sent it.
  agent.on("proxyConnect", ({ statusCode }: { statusCode: number }, request: ClientRequest) => {
    if (statusCode !== 200)
      request.destroy(new Error(`the proxy ${proxy.host} does not connect to ${url.host}: HTTP ${statusCode}`));
  });
  // Node would check the certificate against the header Host. TLS does not allow an address as a server name.
  return { agent, servername: isIP(url.hostname.replace(/^\[|\]$/g, "")) === 0 ? url.hostname : "" };
}
