import { expect, test } from "vitest";
import { resolveOptions } from "../../base/options/options.ts";
import { type Site, siteOptions } from "./site-options.ts";
import { addressKey, buildFrontends, findSitesProblem, httpsPortOf, listUnsharedBinds } from "./sites.ts";

const site = (name: string, given: Partial<Site> = {}): Site => ({
  ...resolveOptions(siteOptions, {}),
  name,
  bind: ["*:80"],
  ...given,
});
const certificate = "/etc/shop.pem";
const host = ["shop.example"];

test("an exact host comes before the longest wildcard, and only then does the longest path count", () => {
  const ordered = [
    site("exact, long path", { host: ["a.b.example"], path: "/api/v2" }),
    site("exact, path", { host: ["a.b.example"], path: "/api" }),
    site("exact", { host: ["a.b.example"] }),
    site("long wildcard, path", { host: ["*.b.example"], path: "/api/v2/users" }),
    site("long wildcard", { host: ["*.b.example"] }),
    site("wildcard", { host: ["*.example"], path: "/api/v2/users/all" }),
    site("path", { path: "/api/v2/users/all/now" }),
    site("rest"),
  ];
  for (const pools of [ordered, ordered.toReversed()])
    expect(buildFrontends(pools)[0]!.routes.map(({ pool }) => pool.name)).toEqual(ordered.map(({ name }) => name));
});

test("all spellings of an address are one, but another port, address or interface is not", () => {
  expect(new Set(["*:80", ":80", "80", "0.0.0.0:80", "ipv4@*:80"].map((one) => addressKey(one))).size).toBe(1);
  const keys = [["*:80"], ["*:81"], ["10.0.0.1:80"], ["[::]:80"], ["*:80", "interface eth0"]];
  expect(new Set(keys.map(([address, settings]) => addressKey(address!, settings))).size).toBe(keys.length);
});

test("only the addresses of sites become frontends, and other pools keep their further addresses", () => {
  const pools = [
    site("shop", { host }),
    site("rest", { bind: [":80,*:81 backlog 5"] }),
    site("db", { bind: ["*:82"] }),
  ];
  const frontends = buildFrontends(pools);
  expect(frontends.map(({ key, routes }) => [key, routes.length])).toEqual([["*:80", 2]]);
  expect(listUnsharedBinds(pools, frontends)).toEqual({ shop: [], rest: ["*:81 backlog 5"], db: ["*:82"] });
});

test("a certificate turns on TLS at all addresses of its pool, except port 80 and those that redirect", () => {
  const shop = site("shop", { host, certificate, bind: ["*:80", "*:443", "*:8443 ssl"], redirectFrom: ["*:8080"] });
  const frontends = buildFrontends([shop, site("blog", { host: ["blog.example"], bind: ["*:443", "*:444"] })]);
  expect(
    frontends.map(({ address, settings, poolsWithCertificate }) => [address, settings, poolsWithCertificate]),
  ).toEqual([
    ["*:80", "", []],
    ["*:443", "ssl", [shop]],
    ["*:8443", "ssl", [shop]],
    ["*:8080", "", []],
    ["*:444", "", []],
  ]);
});

test("a pool's HTTPS URL has one of its own ports with TLS, and prefers 443", () => {
  const binds = [["*:8443", "*:443"], ["*:80", "*:8443"], ["*:80"]];
  const pools = binds.map((bind, at) => site(`p${at}`, { bind, certificate }));
  expect(pools.map((pool) => httpsPortOf(pool, buildFrontends(pools)))).toEqual(["", ":8443", undefined]);
});

test.each<[string, ...Partial<Site>[]]>([
  ["p0 and p1 both claim shop.example/api", { host, path: "/api" }, { host: ["Shop.Example."], path: "/api/" }],
  ["p0 and p1 both claim all requests", { forwarded: true }, { bind: ["0.0.0.0:80"] }],
  ["in both bind and redirect_from", { certificate, bind: ["*:80", "*:443"], redirectFrom: ["*:80"] }],
  ["needs certificate", { certificateKey: certificate }],
  ["needs mode=http", { host, mode: "tcp" }],
  ["needs bind", { path: "/api", bind: [] }],
  ["has no HTTPS", { certificate }],
  ["has no HTTPS", { redirectFrom: ["*:8080"] }],
  ["has no HTTPS", { host, redirectHost: ["www.shop.example"] }],
  ["needs a first host", { certificate, bind: ["*:443"], redirectHost: ["www.shop.example"] }],
  ["needs a first host", { certificate, bind: ["*:443"], host: ["*.shop.example"], redirectHost: host }],
  ["in both host and redirect_host", { certificate, bind: ["*:443"], host, redirectHost: ["Shop.Example"] }],
  ["different settings", { host, bind: ["*:80 backlog 5"] }, { bind: ["*:80 backlog 6"] }],
  ["mode=tcp cannot share", { host }, { mode: "tcp" }],
  ["an address without TLS", { certificate, bind: ["*:443"], redirectFrom: ["*:443"] }],
])("sites are refused with '%s' for %j", (problem, ...given) => {
  expect(findSitesProblem(given.map((one, at) => site(`p${at}`, one)))).toContain(problem);
});

test("strict-sni in one pool is added to the settings of another", () => {
  const pools = [site("a", { host, bind: ["*:80 strict-sni"] }), site("b", { bind: ["*:80 accept-proxy"] })];
  expect([findSitesProblem(pools), buildFrontends(pools)[0]!.settings]).toEqual([undefined, "accept-proxy strict-sni"]);
});

test.each<[string, ...Partial<Site>[]]>([
  ["one host has two paths", { host }, { host, path: "/api" }],
  ["one host has two addresses", { host }, { host, bind: ["*:81"] }],
  ["a pool repeats its host", { host: [...host, "SHOP.example"] }],
  ["only one pool has the settings of an address", { host, bind: ["*:80 backlog 5"] }, {}],
  ["a pool with mode=tcp has a certificate", { mode: "tcp", certificate, bind: ["*:443"] }],
])("sites are accepted if %s", (_, ...given) => {
  expect(findSitesProblem(given.map((one, at) => site(`p${at}`, one)))).toBeUndefined();
});

test.each<[string, Partial<Site>, string]>([
  ["serves HTTP", { host }, "acme"],
  ["serves a wildcard", { host: ["*.example"] }, "acme"],
  ["serves /.well-known", { host, path: "/.well-known" }, "acme"],
  ["redirects", { host, certificate, bind: ["*:443"], redirectFrom: ["*:80"] }, "acme"],
  ["asks for its own challenges", { host, path: "/.well-known/acme-challenge" }, "shop"],
])("if a site on port 80 %s, its challenges go to the right pool", (_, given, expected) => {
  const path = "/.well-known/acme-challenge";
  const { routes } = buildFrontends([site("shop", given), site("acme", { path })]).find(({ key }) => key === "*:80")!;
  expect(routes.find((route) => path.startsWith(route.path))!.pool.name).toBe(expected);
});
