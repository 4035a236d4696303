/** The options of a site, which let pools share an address. The allowed values need no quoting for HAProxy or nginx. */

import { isIP } from "node:net";
import { boolean, type OptionType, option, type ResolvedOptions } from "../../base/options/options.ts";

const listLengthMax = 64;
const hostForm = /^(?=.{1,253}$)(\*\.)?([\w-]+\.)*[\w-]+\.?$/;
const pathForm = /^(?=.{0,256}$)(\/(?!\.\.?(\/|$))[\w.~@+:-]+)*\/?$/;
const filePathType = matchingString(
  /^(\/[\w./@+=~*-]{1,1024})?$/,
  "an absolute path without spaces, quotes or brackets",
);

export const siteOptions = {
  host: option(
    stringList(
      matchingString(hostForm, 'a host name such as "shop.example" or "*.shop.example", without a port, in ASCII'),
    ),
    [],
    'Host names whose requests this pool gets: "shop.example", "*.shop.example". Repeatable. Default: every host name that no other pool has.',
  ),
  path: option(
    matchingString(pathForm, 'a path such as "/api", without patterns'),
    "",
    'Path whose requests this pool gets: "/api" matches `/api` and `/api/x`, and not `/apix`. The service gets the whole path.',
  ),
  certificate: option(
    filePathType,
    "",
    "PEM file with the certificate chain and its key. All addresses in `bind`, except port 80, then use TLS.",
  ),
  certificateKey: option(filePathType, "", "PEM file with the key, if it is separate: certbot's `privkey.pem`."),
  redirectFrom: option(
    stringList(matchingString(/^[\w.:*[\]-]{0,253}:\d{1,5}$/, 'an address such as "*:80"')),
    [],
    'Address at which HTTP requests for this pool are redirected to HTTPS: "*:80". Repeatable.',
  ),
  redirectHost: option(
    stringList(matchingString(hostForm, 'a host name such as "www.shop.example", without a port, in ASCII')),
    [],
    'Host names whose requests are redirected to the first name in `host`: "www.shop.example". The pool must use HTTPS, with a certificate that also covers these names. Repeatable.',
  ),
  forwarded: option<boolean | undefined>(
    boolean(),
    undefined,
    "Send the client's address and scheme in `X-Forwarded-For` and `X-Forwarded-Proto`, replacing any values that the client has sent. Default: true if an HTTP pool sets `host`, `path`, `certificate`, a redirect or `trusted_proxies`. Other HTTP pools replace only the address.",
  ),
  trustedProxies: option(
    stringList(networkType()),
    [],
    'Addresses or networks of proxies in front of this load balancer, such as a cloud load balancer: "10.0.0.0/24". Their `X-Forwarded-For` and `X-Forwarded-Proto` headers are trusted. Repeatable.',
  ),
} as const;

export interface Site extends ResolvedOptions<typeof siteOptions> {
  readonly name: string;
  readonly bind: readonly string[];
  readonly mode?: "http" | "tcp";
}

/**
 * Whether the pool is a "site", which means that it sets any of `siteOptions`. Only sites can share an address. The
 * configuration of other pools is rendered without the rules for sites.
 */
export function isSite(pool: Site): boolean {
  const { host, path, certificate, certificateKey, redirectFrom, redirectHost, trustedProxies, forwarded } = pool;
  const given = [host, path, certificate, certificateKey, redirectFrom, redirectHost, trustedProxies];
  return forwarded === true || given.some(({ length }) => length > 0);
}

export function isForwarded(pool: Site): boolean {
  return pool.forwarded ?? (isSite(pool) && pool.mode !== "tcp");
}

/**
 * Whether the pool replaces the headers with the client's address. Unless it is also `isForwarded`, it leaves those
 * with the scheme and the host alone. Such a pool may be behind a proxy that ends TLS, and without that proxy's
 * headers, the application would redirect to HTTPS forever.
 */
export function replacesAddress(pool: Site): boolean {
  return pool.forwarded ?? pool.mode !== "tcp";
}

/** Further headers from which frameworks take a client's address. */
export const forgeableAddressHeaders = ["Forwarded", "Client-IP", "X-Client-IP", "True-Client-IP"];

/** Further headers from which frameworks take a client's address, scheme or host. */
export const forgeableHeaders = [
  ...forgeableAddressHeaders,
  ...["Host", "Port", "Prefix", "Protocol", "Scheme", "Server", "Ssl"].map((name) => `X-Forwarded-${name}`),
];

function matchingString(form: RegExp, what: string): OptionType<string> {
  return {
    name: "string",
    readText: (given) => ({ value: given }),
    check: (value) =>
      typeof value === "string" && form.test(value)
        ? { value }
        : { problem: `must be ${what}, is ${JSON.stringify(value)}` },
  };
}

function networkType(): OptionType<string> {
  const check = (value: unknown) => {
    const [, address = "", bits = 0] =
      /^([\da-f.:]+)(?:\/(\d{1,3}))?$/i.exec(typeof value === "string" ? value : "") ?? [];
    return isIP(address) !== 0 && Number(bits) <= (isIP(address) === 4 ? 32 : 128)
      ? { value: value as string }
      : { problem: `must be an IP address or a network such as "10.0.0.0/24", is ${JSON.stringify(value)}` };
  };
  return { name: "string", readText: (given) => ({ value: given }), check };
}

/** The option type for one string or a list. Commas separate entries too, and empty entries are ignored. */
function stringList(type: OptionType<string>): OptionType<readonly string[]> {
  return {
    name: "list of strings",
    readText: (given) => ({ value: given }),
    merge: (weaker, stronger) => [...weaker, ...stronger],
    check: (given) => {
      const value = [given].flat().flatMap((one) => (typeof one === "string" ? (one.match(/[^\s,]+/g) ?? []) : [one]));
      if (value.length > listLengthMax) return { problem: `must have at most ${listLengthMax} entries` };
      return value.map(type.check).find((checked) => "problem" in checked) ?? { value: value as string[] };
    },
  };
}
