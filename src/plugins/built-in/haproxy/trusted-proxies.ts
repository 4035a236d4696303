/** The rules that find the client and its scheme behind trusted proxies. */

/** The maximum number of trusted proxies that a request can pass in a row. */
const hopsMax = 4;
/** A line of HAProxy has at most 64 words. */
const networksInLineMax = 32;

/**
 * Returns lines that set `txn.serf_client` and `txn.serf_scheme`. Each proxy appends its client to X-Forwarded-For, so
 * an entry counts only if all later entries are trusted. The lines avoid `set-src`, because in some versions of HAProxy
 * its effect outlasts the request.
 */
export function proxyRules(networks: readonly string[]): string[] {
  if (networks.length === 0) return [];
  const entry = (hop: number) => `req.hdr_ip(x-forwarded-for,-${hop})`;
  const lists = [networks.slice(0, networksInLineMax), networks.slice(networksInLineMax)].filter(
    ({ length }) => length > 0,
  );
  const hops = Array.from({ length: hopsMax }, (_, hop) => hop);
  const trustedUpTo = (last: number) => hops.flatMap((hop) => (hop <= last ? `serf_hop${hop}` : [])).join(" ");
  return [
    ...hops.flatMap((hop) => lists.map((list) => `acl serf_hop${hop} ${hop ? entry(hop) : "src"} ${list.join(" ")}`)),
    "http-request set-var(txn.serf_client) src",
    ...hops.map((hop) => `http-request set-var(txn.serf_client) ${entry(hop + 1)} if ${trustedUpTo(hop)}`),
    "http-request set-var(txn.serf_scheme) ssl_fc,iif(https,http)",
    "http-request set-var(txn.serf_scheme) req.hdr(x-forwarded-proto,-1),lower if serf_hop0 { req.hdr(x-forwarded-proto,-1) -i http https }",
  ];
}
