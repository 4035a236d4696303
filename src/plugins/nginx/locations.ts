/**
 * The locations that pass requests to one pool.
 *
 * nginx repeats a failed GET or PUT on every server, even if a server has run it. Its only switch also ends the repeat
 * after a refused connection. So a request first gets one attempt. If that has sent nothing, the location `@POOL:retry`
 * tries all servers.
 */

import { forgeableHeaders, isForwarded } from "../balancer/site-options.ts";
import { type Directive, directivesIn } from "./config-text.ts";
import type { NginxOptions, TemplatePool } from "./options.ts";

export interface Surroundings {
  readonly instance: string;
  readonly options: NginxOptions;
  /** The operator's directives in the section `http`, which these blocks inherit. Empty for a child. */
  readonly inherited: readonly Directive[];
}

export interface Location {
  readonly match: string;
  readonly lines: readonly string[];
}

/** nginx refuses some combinations of these, so the plugin sets none if the operator has set one. */
const bufferSizes = [
  "proxy_buffer_size",
  "proxy_buffers",
  "proxy_busy_buffers_size",
  "proxy_temp_file_write_size",
  "proxy_max_temp_file_size",
];
const withoutBody = "(GET|HEAD|DELETE|OPTIONS) ";
/** Fewer than 8,000 bytes fit nginx's buffer in memory. */
const withSmallBody = "\\S+ [0-7]?\\d{1,3}";

export class PoolLocations {
  private readonly pool: TemplatePool;
  private readonly scheme: string;
  private readonly around: Surroundings;
  private readonly ownLines: readonly string[];
  private readonly own: readonly Directive[];

  /** `scheme` is the variable with the scheme that trusted proxies name. */
  constructor(pool: TemplatePool, scheme: string, around: Surroundings) {
    this.pool = pool;
    this.scheme = scheme;
    this.around = around;
    this.ownLines = pool.directives.map((line) => line.trim().replace(/[^;}]$/, "$&;"));
    this.own = directivesIn(this.ownLines.join("\n"));
  }

  /** For a pool that is no site. */
  plain(): Location[] {
    return [{ match: "/", lines: this.entry([], false) }, ...this.retry(false)];
  }

  entryOfSite(match: string): Location {
    const toWebSocket = [`error_page 418 = @${this.pool.name};`, "if ($http_upgrade ~* ^websocket$) { return 418; }"];
    return { match, lines: this.entry(toWebSocket, true) };
  }

  /** WebSockets have a location of their own, for a longer time limit. */
  namedOfSite(): Location[] {
    const upgrade = [
      "proxy_read_timeout 1h;",
      "proxy_set_header Upgrade websocket;",
      "proxy_set_header Connection upgrade;",
    ];
    return [{ match: `@${this.pool.name}`, lines: this.passing(upgrade, true) }, ...this.retry(true)];
  }

  private entry(branches: readonly string[], isSite: boolean): string[] {
    const { inherited, options } = this.around;
    const all = [...branches, ...(this.triesOnce ? this.toRetry() : [])];
    // A location with error pages inherits none.
    const hasPages = all.length > 0 && !this.own.some(({ words }) => words[0] === "error_page");
    const pages = inherited.flatMap(({ text, words }) => (hasPages && words[0] === "error_page" ? text : []));
    // Newer versions keep connections to servers, and the one attempt must not meet one that a server just closes.
    const attempt = this.triesOnce
      ? ["proxy_next_upstream off;", "proxy_set_header Connection close;"]
      : ['proxy_set_header Connection "";'];
    const timeout = `proxy_read_timeout ${options.timeoutServerMs}ms;`;
    return [...all, ...pages, ...this.passing([timeout, ...attempt], isSite)];
  }

  /** Without buffering, a second location would send only the start of a body. So such a request goes there at once. */
  private toRetry(): string[] {
    const pages = ["recursive_error_pages on;", `error_page 419 502 504 = @${this.pool.name}:retry;`];
    const unless = (kinds: string) => [
      'set $serf_body "$request_method $content_length";',
      `if ($serf_body !~ "^(${kinds})$") { return 419; }`,
    ];
    if (this.isSet("proxy_request_buffering")) return [...pages, ...unless(withoutBody)];
    if (this.around.options.run === "service") return pages;
    return [...pages, ...unless(`${withoutBody}|${withSmallBody}`), "proxy_request_buffering on;"];
  }

  private retry(isSite: boolean): Location[] {
    if (!this.triesOnce) return [];
    const lines = [
      'set $serf_attempt "$upstream_status $upstream_bytes_sent";',
      'if ($serf_attempt ~ "^504 [1-9]") { return 504; }',
      'if ($serf_attempt ~ " [1-9]") { return 502; }',
      ...this.passing(
        [`proxy_read_timeout ${this.around.options.timeoutServerMs}ms;`, 'proxy_set_header Connection "";'],
        isSite,
      ),
    ];
    return [{ match: `@${this.pool.name}:retry`, lines }];
  }

  /** Returns the directives of a location that passes requests on. The operator's replace those of the plugin. */
  private passing(first: readonly string[], isSite: boolean): string[] {
    const { options } = this.around;
    const lines = [
      ...first,
      `proxy_pass http://${this.pool.name};`,
      "proxy_http_version 1.1;",
      `proxy_connect_timeout ${options.timeoutConnectMs}ms;`,
      // A cache needs buffering.
      ...(this.isSet("proxy_buffering", "proxy_cache") ? [] : ["proxy_buffering off;"]),
      ...(this.isSet(...bufferSizes) ? [] : ["proxy_buffer_size 32k;", "proxy_buffers 8 16k;"]),
      "proxy_set_header Host $serf_host;",
      ...this.clientHeaders(isSite && isForwarded(this.pool)),
    ];
    const replaced = new Set(this.own.map(keyOf));
    return [...lines.filter((line) => !replaced.has(keyOf(directivesIn(line)[0]!))), ...this.ownLines];
  }

  private clientHeaders(isForwarding: boolean): string[] {
    const { trustedProxies } = this.pool;
    const header = (name: string, value: string) => `proxy_set_header ${name} ${value};`;
    if (!isForwarding)
      return [header("X-Forwarded-Proto", "$scheme"), header("X-Forwarded-For", "$proxy_add_x_forwarded_for")];
    const trust = [
      ...trustedProxies.map((one) => `set_real_ip_from ${one};`),
      "real_ip_header X-Forwarded-For;",
      "real_ip_recursive on;",
    ];
    return [
      ...(trustedProxies.length > 0 ? trust : []),
      header("X-Forwarded-Proto", trustedProxies.length > 0 ? this.scheme : "$scheme"),
      header("X-Forwarded-For", "$remote_addr"),
      header("X-Real-IP", "$remote_addr"),
      ...forgeableHeaders.map((name) => header(name, '""')),
    ];
  }

  private get triesOnce(): boolean {
    return !this.isSet(
      "proxy_next_upstream",
      "proxy_next_upstream_tries",
      "proxy_next_upstream_timeout",
      "recursive_error_pages",
    );
  }

  /** Whether the operator has set one of these directives, for the pool or for all of `http`. */
  private isSet(...names: string[]): boolean {
    return [...this.own, ...this.around.inherited].some(({ words }) => names.includes(words[0]!));
  }
}

/** Equal for two directives of which a location can have only one. */
function keyOf({ words: [name = "", first = ""] }: Directive): string {
  return name === "proxy_set_header" || name === "set_real_ip_from" ? `${name} ${first.toLowerCase()}` : name;
}
