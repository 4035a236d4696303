/** Describes the sites for HAProxy's template. */

import { readlinkSync } from "node:fs";
import { mkdir, symlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { quoteForHaproxy } from "../../balancer/quote.ts";
import { forgeableAddressHeaders, forgeableHeaders, type Site } from "../../balancer/site-options.ts";
import {
  buildFrontends,
  type Frontend,
  httpsPortOf,
  listUnsharedBinds,
  normalizeHosts,
  type SiteRoute,
} from "../../balancer/sites.ts";
import { writeFileChecked } from "../../files/checked-file.ts";
import { digestOf } from "../../members/members-file.ts";

/** A line of HAProxy has at most 64 words. */
const certificatesInLineMax = 16;

/**
 * Returns the template's variables for sites. This also creates files in the folder `CONFIG.certificates`: links for
 * certificates with a separate key, and lists of certificates that are too many for one line. Each file's name has a
 * hash of its content, so a new configuration never changes a file that the running one uses.
 */
export async function buildSiteVariables(pools: readonly Site[], config: string) {
  const folder = join(dirname(config), `${basename(config)}.certificates`);
  const frontends = buildFrontends(pools);
  const described = frontends.map(async (frontend) => ({
    // The colon prevents a clash with a pool's name, which cannot contain a colon.
    name: `sites:${frontend.key.replace("*:", "").replace(/[^\w.:-]/g, "_")}`,
    mode: frontend.routes[0]!.pool.mode,
    bind: [frontend.address, frontend.settings, await buildCertificateSettings(frontend, folder)]
      .filter(Boolean)
      .join(" "),
    routes: frontend.routes.map((route) => ({
      backend: route.pool.name + (route.toHost ? ":canonical" : route.isRedirect ? ":redirect" : ""),
      condition: conditionOf(route),
    })),
    hasDefault: frontend.routes.some(({ host, path }) => host + path === ""),
  }));
  return {
    frontends: await Promise.all(described),
    redirects: pools.flatMap((pool) =>
      pool.redirectFrom.length > 0 ? { name: pool.name, port: httpsPortOf(pool, frontends) } : [],
    ),
    canonicals: pools.flatMap((pool) =>
      pool.redirectHost.length > 0
        ? { name: pool.name, host: normalizeHosts(pool.host)[0], port: httpsPortOf(pool, frontends) }
        : [],
    ),
    ownBinds: listUnsharedBinds(pools, frontends),
    forgeable: headersPattern(["X-Forwarded-For", "X-Forwarded-Proto", "X-Real-IP", ...forgeableHeaders]),
    forgeableAddress: headersPattern(["X-Forwarded-For", "X-Real-IP", ...forgeableAddressHeaders]),
  };
}

/** The pattern also matches `_` for `-`, because CGI and WSGI treat them alike. */
function headersPattern(names: readonly string[]): string {
  return `^(${names.join("|").toLowerCase().replaceAll("-", "[-_]")})$`;
}

function conditionOf({ host, path }: SiteRoute): string {
  const [method, name] = host.startsWith("*") ? ["end", host.slice(1)] : ["str", host];
  const tests = [
    host && `{ req.hdr(host),field(1,:) -i -m ${method} -- ${name} ${name}. }`,
    path && `{ path,concat(/) -m beg ${path}/ }`,
  ];
  return tests.filter(Boolean).join(" ");
}

async function buildCertificateSettings({ poolsWithCertificate }: Frontend, folder: string): Promise<string> {
  const paths = [
    ...new Set(await Promise.all(poolsWithCertificate.map((pool) => linkCertificateAndKey(pool, folder)))),
  ];
  if (paths.length <= certificatesInLineMax) return paths.map((path) => `crt ${quoteForHaproxy(path)}`).join(" ");
  const content = `${paths.join("\n")}\n`;
  const path = join(folder, `${digestOf(content).slice(0, 12)}.list`);
  await mkdir(folder, { recursive: true });
  await writeFileChecked({ path, content });
  return `crt-list ${quoteForHaproxy(path)}`;
}

/** Replaces the links of `linkCertificateAndKey` in a message of HAProxy by the paths that the user has given. */
export function restoreCertificatePaths(message: string): string {
  return message.replace(/\/[^\s'"<>]*\.certificates\/[^\s/]+\.pem(\.key)?/g, (link) => {
    try {
      return readlinkSync(link);
    } catch {
      return link;
    }
  });
}

/**
 * Returns the certificate's path for HAProxy, which expects a separate key at that path plus ".key". So a certificate
 * with a separate key gets a pair of symbolic links. Creating them needs no right to read the two files.
 */
async function linkCertificateAndKey({ name, certificate, certificateKey }: Site, folder: string): Promise<string> {
  if (certificateKey === "") return certificate;
  const path = join(folder, `${name}-${digestOf(`${certificate} ${certificateKey}`).slice(0, 12)}.pem`);
  const unlessExists = (error: NodeJS.ErrnoException) => (error.code === "EEXIST" ? undefined : Promise.reject(error));
  await mkdir(folder, { recursive: true });
  await symlink(certificate, path).catch(unlessExists);
  await symlink(certificateKey, `${path}.key`).catch(unlessExists);
  return path;
}
