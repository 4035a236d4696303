import { describe, expect, test } from "vitest";
import { resolvePluginOptions } from "../runtime/bench-options.ts";
import { builtInPlugins } from "./index.ts";

type Given = Readonly<Record<string, unknown>>;
/** The options as in a file, and the remarks. */
type Case = readonly [given: Given, ...remarks: string[]];

const bind = "*:80";
const base = { bind, base_config: ["/base.cfg"] };
const external = { run: "service", config: "/web.cfg" };
const pool = { name: "web", bind };
const slow = "proxy_read_timeout 5m";
const url = "https://chat.example/";
const program = { name: "app", command: ["app"] };

const cases: Readonly<Record<string, readonly Case[]>> = {
  haproxy: [
    [base],
    [{ bind, timeout_server: "2m", stats: ":1", stats_path: "/s", drain: "1s", port: 81, check_path: "/" }],
    [{ ...base, timeout_server: "2m", template: "/own.hbs" }],
    [{ ...base, timeout_server: "30s" }, "timeout_server has no effect with base_config. Edit /base.cfg instead"],
    [
      {
        ...base,
        ...{ timeout_server: "1s", timeout_client: "1s", timeout_connect: "1s", connections_max: 1, hard_stop: "1s" },
        ...{ user: "a", group: "a", stats: ":1", stats_path: "/s", stats_auth: "a:secret" },
      },
      "timeout_server, timeout_client, timeout_connect, connections_max, hard_stop, user, group, stats, stats_path, stats_auth have no effect with base_config. Edit /base.cfg instead",
    ],
    [{ bind, stats_path: "/s", stats_auth: "a:secret" }, "stats_path, stats_auth have no effect without stats"],
    [{ bind, ...external, reload: "true", drain: "1s" }, "drain has no effect without socket or master_socket"],
    [{ bind, ...external, master_socket: "/master", drain: "1s" }],
    [{ bind, service: "web", port: 81, port_tag: "p" }, "port, port_tag have no effect with service"],
    [{ bind, check: false, check_interval: "1s" }, "check_interval has no effect with check=false"],
    [{ bind, check: false, check_path: "/" }, "check_path has no effect with check=false"],
    [{ bind, check: false, check_path: "/", server_options: "check inter 1s" }],
    [{ ...base, check: false, check_path: "/" }],
    [
      { pools: [{ ...pool, service: "web", port: 81 }], maxconn: 5, balance: "source" },
      "maxconn, balance have no effect beside pools. Use the entries of pools instead",
      "pools, entry 1: port has no effect with service",
    ],
  ],
  nginx: [
    [{ bind, user: "www", timeout_server: "2m", timeout_connect: "1s", fail_pause: "1s", directives: ["gzip on"] }],
    [{ ...external, bind, user: "www", reload: "true" }, "user has no effect with run=service"],
    [{ bind, reload: "true" }, "reload has no effect with run=child"],
    [
      { ...external, timeout_server: "2m", directives: ["gzip on"], forwarded: true },
      "timeout_server has no effect without bind",
      "directives, forwarded have no effect without bind",
    ],
    [
      { ...external, pools: [{ name: "web" }], directives: ["deny all"] },
      "directives has no effect beside pools. Use the entries of pools instead",
    ],
    [{ ...external, timeout_server: "2m", template: "/own.hbs" }],
    [
      { pools: [pool], timeout_server: "2m", timeout_connect: "1s", directives: ["gzip on", slow] },
      "timeout_server has no effect with proxy_read_timeout in directives",
    ],
    [
      { bind, timeout_connect: "1s", directives: ["proxy_connect_timeout 2s;"] },
      "timeout_connect has no effect with proxy_connect_timeout in directives",
    ],
    [{ bind, timeout_server: "2m", directives: [`location /slow { ${slow}; }`] }],
    [{ pools: [pool, { name: "api", bind: "*:81", directives: [slow] }], timeout_server: "2m" }],
    [{ bind, failures_max: 0, fail_pause: "1s" }, "fail_pause has no effect with failures_max=0"],
    [{ bind, failures_max: 0, fail_pause: "1s", server_options: "max_fails=3" }],
    [
      { pools: [{ ...pool, directives: [slow] }], directives: ["gzip on"] },
      "directives has no effect beside pools. Use the entries of pools instead",
    ],
    [{ pools: [pool], balance: "random" }, "balance has no effect beside pools. Use the entries of pools instead"],
  ],
  dns: [
    [{ resolvers: ["10.0.0.1"], forward: true }],
    [
      { resolvers: ["10.0.0.1"], forward_timeout: "1s" },
      "resolvers, forward_timeout have no effect without forward=true",
    ],
  ],
  monitoring: [
    [{ prometheus_file: "/t.json", nagios_file: "/n.cfg", port: 1, nagios_reload: "true" }],
    [{ prometheus_file: "/t.json", nagios_reload: "true" }, "nagios_reload has no effect without nagios_file"],
    [{ prometheus_file: "/t.json", service: "web", port: 1 }, "port has no effect with service"],
    [{ nagios_file: "/n.cfg", service: "web", port_tag: "p" }, "port_tag has no effect without prometheus_file"],
  ],
  webhook: [
    [{ urls: [{ url, events: ["outage"] }], repeat: "1h", listen: "8080", token: "x".repeat(16) }],
    [{ urls: [{ url }], token: "x".repeat(16), trace: true }, "token, trace have no effect without listen"],
    [{ urls: [{ url }], repeat: "1h" }, "repeat has no effect without a URL whose events include outage"],
  ],
  process: [
    [{ programs: [{ ...program, check_tcp: "80", check_every: "1s", restart_min: "2s" }] }],
    [
      { programs: [{ ...program, check_every: "1s", on_exit: "leave", restart_min: "2s" }] },
      "programs, entry 1: check_every has no effect without check, check_tcp or check_http",
      "programs, entry 1: restart_min has no effect with on_exit=leave",
    ],
  ],
  check: [
    [{ checks: [{ http: "https://127.0.0.1/", ca: "/ca.pem" }, { tcp: "80" }] }],
    [{ checks: [{ http: "http://127.0.0.1/", ca: "/ca.pem" }] }, "checks, entry 1: ca has no effect without https"],
  ],
};

describe.each(Object.entries(cases))("the %s plugin", (name, ownCases) => {
  const rows = ownCases.map(([given, ...remarks]) => [given, remarks] as const);

  test.each(rows)("accepts %j, and names exactly the options that have no effect", async (given, remarks) => {
    const { plugin } = await builtInPlugins[name]!.load();
    const flaws = plugin.findFlaws!(resolvePluginOptions(plugin, { fileOptions: given }));
    expect(flaws.map(({ sentence }) => sentence)).toEqual(remarks);
  });
});
