import { describe, expect, test } from "vitest";
import { resolveOptions } from "../../base/options/options.ts";
import { defaultTemplate as haproxyTemplate } from "../built-in/haproxy/default-template.ts";
import * as haproxy from "../built-in/haproxy/options.ts";
import { defaultTemplate as nginxTemplate } from "../built-in/nginx/default-template.ts";
import * as nginx from "../built-in/nginx/options.ts";
import { compileTemplate } from "../built-in/template/engine.ts";
import { completeMember } from "../runtime/bench-options.ts";
import { buildPoolsModel, type PoolsModel } from "./pool-model.ts";
import { maySelectOtherServers, readWrittenServers } from "./written-servers.ts";

type Pool = readonly [name: string, ports: readonly number[], servers: readonly string[]];

const header = "# Written by the plugin web of serf from the members";
const forms = {
  HAProxy: ([name, ports, servers]: Pool) => [
    `frontend ${name}:in`,
    ...ports.map((port) => `    bind *:${port}`),
    `    default_backend ${name}`,
    `backend ${name}`,
    ...servers.map((server) => `    server ${server} 10.0.0.1:80 weight 1 check`),
  ],
  nginx: ([name, ports, servers]: Pool) => [
    `upstream ${name} {`,
    ...servers.map((server) => `    server 10.0.0.1:80 weight=1 max_fails=1; # ${server}`),
    "}\nserver {",
    ...ports.map((port) => `    listen *:${port};`),
    `        proxy_pass http://${name};\n}`,
  ],
};

function comparing(linesOf: (pool: Pool) => readonly string[]) {
  return (before: readonly Pool[], after: readonly Pool[], tops = [header, header]) => {
    const [former, content] = [before, after].map((pools, index) =>
      [tops[index], ...pools.flatMap(linesOf)].join("\n"),
    );
    const pools = after.map(([name, , servers]) => ({ name, servers: servers.map((name) => ({ name, port: 80 })) }));
    return maySelectOtherServers(former!, content!, { pools } as unknown as PoolsModel);
  };
}

describe.each(Object.entries(forms))("in a file of %s", (_, linesOf) => {
  const differs = comparing(linesOf);

  test("a pool that keeps its addresses fits if it was empty or shares a server", () => {
    expect(differs([["web", [80], []]], [["web", [80, 81], ["a"]]])).toBe(false);
    expect(differs([["web", [80], ["a", "b"]]], [["web", [80, 81], ["b", "c"]]])).toBe(false);
    expect(differs([["web", [80], ["a"]]], [["web", [80, 81], ["b"]]])).toBe(true);
  });

  test("a pool that gives up an address fits only if it has the same servers", () => {
    expect(differs([["web", [80], ["a", "b"]]], [["web", [81], ["a", "b"]]])).toBe(false);
    expect(differs([["web", [80], ["a"]]], [["web", [81], ["a", "b"]]])).toBe(true);
    expect(differs([["web", [80], ["a", "b"]]], [["web", [81], ["a"]]])).toBe(true);
    expect(differs([["web", [80], []]], [["web", [81], ["a"]]])).toBe(true);
    expect(differs([["web", [80], []]], [["web", [81], []]])).toBe(true);
  });

  test("an address that goes to another pool counts as given up", () => {
    const heir: Pool = ["web", [80], ["a"]];
    expect(differs([["main", [80], []]], [["main", [81], ["b"]], heir])).toBe(true);
  });

  test("a file of another template fits only if it has no servers and keeps its addresses", () => {
    expect(differs([["web", [80], []]], [["web", [80, 81], ["a"]]], [])).toBe(false);
    expect(differs([["web", [80], []]], [["web", [81], ["a"]]], [])).toBe(true);
    expect(differs([["web", [80], ["a"]]], [["web", [80], ["a"]]], [])).toBe(true);
  });
});

test("a new address of HAProxy's statistics page does not concern the pools", () => {
  const tops = [8404, 8405].map((port) => `${header}\nfrontend serf-statistics\n    bind *:${port}`);
  expect(comparing(forms.HAProxy)([["web", [80], []]], [["web", [80], ["a"]]], tops)).toBe(false);
});

test("the servers are read back from what the built-in templates write, and an empty pool has none", () => {
  const members = [completeMember({ name: "web-1", tags: { role: "web", weight: "3" } })];
  const pools = ["web", "empty"].map((name) => ({ name, tag: `role=${name}` }));
  const haproxyPools = haproxy.buildTemplatePools(resolveOptions(haproxy.haproxyOptions, { pools } as object), "lb");
  const nginxPools = nginx.buildTemplatePools(resolveOptions(nginx.nginxOptions, { pools } as object), "lb");
  const models = [
    [haproxyTemplate, buildPoolsModel(members, haproxyPools, haproxy.serverSettings)],
    [nginxTemplate, buildPoolsModel(members, nginxPools, nginx.serverSettings)],
  ] as const;
  const noSites = {
    blocks: [],
    frontends: [],
    redirects: [],
    canonicals: [],
    ownBinds: {},
    forgeableAddress: "^forwarded$",
    timeouts: { web: [], empty: [] },
  };
  for (const [template, model] of models) {
    const text = compileTemplate(template).render({ instance: "lb", hasBase: true, pools: model.pools, ...noSites });
    expect([...readWrittenServers(text)!]).toMatchObject([
      ["web", [{ name: "web-1", endpoint: "10.0.0.1:80", weight: 3 }]],
    ]);
  }
});
