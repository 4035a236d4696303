/** Builds the `server` blocks of the built-in template: for sites, and for pools that share no address. */

import { digestOf } from "../../members/members-file.ts";
import type { buildSiteVariables } from "./frontends.ts";
import { type Location, PoolLocations, type TemplateContext } from "./locations.ts";
import type { TemplatePool } from "./options.ts";

interface ServerBlock {
  /** The lines that must come before the `server` block, such as `geo` and `map`. */
  readonly preamble: readonly string[];
  readonly lines: readonly string[];
  readonly locations: readonly Location[];
}

export function buildServerBlocks(
  pools: readonly TemplatePool[],
  sites: ReturnType<typeof buildSiteVariables>,
  templateContext: TemplateContext,
): ServerBlock[] {
  const { inherited, instance, maySetKeepAlive } = templateContext;
  // Each pool's variable for the scheme is named by a hash: such names are global in nginx, and limited in length.
  const schemeOf = ({ name }: TemplatePool) => `$serf_${digestOf(`${instance} ${name}`).slice(0, 10)}`;
  const locationsOf = new Map(
    pools.map((pool) => [pool.name, new PoolLocations(pool, schemeOf(pool), templateContext)]),
  );
  const unlessInherited = (name: string, value: string) =>
    inherited.some(({ words }) => words[0] === name) ? [] : [`${name} ${value};`];
  const common = (host: string) => [
    ...unlessInherited("large_client_header_buffers", "4 32k"),
    // With this directive, a reload does not close a keep-alive connection that was used in the last 2 s, whose client
    // may be sending a request just then. Old workers stay that long, so drains take up to 2 s longer. So does the stop
    // of a child, whose ports are closed meanwhile.
    ...(maySetKeepAlive ? unlessInherited("keepalive_min_timeout", "2s") : []),
    "# HTTP/1.0 allows requests without Host, but HTTP/1.1 does not.",
    "set $serf_host $http_host;",
    `if ($serf_host = "") { set $serf_host ${host}; }`,
  ];
  const plain = pools.flatMap(({ name }) => {
    const listens = sites.ownBinds[name]!.map((bind) => `listen ${bind};`);
    return listens.length === 0
      ? []
      : { lines: [...listens, ...common(name)], locations: locationsOf.get(name)!.buildPlainLocations() };
  });
  const ofSites = sites.frontends.map(({ certificate, certificateKey, hasDefault, host, listen, locations }) => ({
    lines: [
      `listen ${listen};`,
      ...(host ? [`server_name ${host};`] : []),
      ...(certificate ? [`ssl_certificate ${certificate};`, `ssl_certificate_key ${certificateKey};`] : []),
      ...common(instance),
    ],
    locations: [
      ...locations.flatMap(({ isWebSocket, match, pool, redirect }) => {
        if (redirect) return { match, lines: [`return 308 ${redirect};`] };
        return isWebSocket
          ? locationsOf.get(pool)!.buildNamedLocations()
          : locationsOf.get(pool)!.buildSiteLocation(match);
      }),
      ...(hasDefault ? [] : [{ match: "/", lines: ["return 404;"] }]),
    ],
  }));
  const preamble = pools.flatMap((pool) => (pool.trustedProxies.length > 0 ? schemeMaps(pool, schemeOf(pool)) : []));
  return [...plain, ...ofSites].map((block, index) => ({ ...block, preamble: index === 0 ? preamble : [] }));
}

/**
 * Returns directives that define the variable `scheme`. For a request from a trusted proxy, its value is the last entry
 * of X-Forwarded-Proto. Otherwise it is the scheme of the connection.
 */
function schemeMaps({ trustedProxies }: TemplatePool, scheme: string): string[] {
  const networks = [...new Set(trustedProxies)].map((network) => `${network} 1;`).join(" ");
  const claims = ["https", "http"].map((name) => `"~*^1 (.*, *)?${name}$" ${name};`).join(" ");
  return [
    `geo $realip_remote_addr ${scheme}_trust { default 0; ${networks} }`,
    `map "${scheme}_trust $http_x_forwarded_proto" ${scheme} { default $scheme; ${claims} }`,
  ];
}
